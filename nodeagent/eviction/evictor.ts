/**
 * Checks the eviction thresholds every two seconds. Under disk pressure, it first tries to free disk space.
 * While the node remains under pressure, it evicts tasks in the order that `decideEviction` chooses. After
 * every disk measurement, it also evicts tasks that exceed their own storage limits, even if the node has
 * free space.
 */
import { effectivePriority } from '../../api/kinds/scheduling/priority-bands.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import type { NewCondition } from '../../api/meta/conditions.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { TaskUsage, UsageSampler } from '../stats/usage-sampler.ts';
import { expendableScore } from '../task/limits.ts';
import {
  allContainersTerminated,
  type Eviction,
  longestEvictionSeconds,
  type TaskRecord,
} from '../task/task-record.ts';
import {
  type Candidate,
  decideEviction,
  type EvictionOrder,
  type EvictionState,
  type EvictionView,
  initialEvictionState,
  type Pressure,
} from './decide-eviction.ts';
import { overStorageLimit } from './storage-limits.ts';
import type { Threshold } from './thresholds.ts';

export interface EvictorOptions {
  thresholds: readonly Threshold[];
  transitionMs: number;
  observe: () => Promise<EvictionView['observations']>;
  usage: Pick<UsageSampler, 'refresh' | 'measureDisk' | 'onDisk' | 'storage' | 'tasks'>;
  records: () => readonly TaskRecord[];
  evict: (uid: string, eviction: Eviction, graceSeconds?: number) => void;
  /** Frees disk space without affecting running tasks. */
  reclaimDisk: () => Promise<void>;
  /** Called when the node's pressure conditions change. */
  onChange: () => void;
  logger: Logger;
  clock?: Clock;
}

const intervalMs = 2000;
/** The minimum interval between two disk cleanups. */
const reclaimAgainMs = 300_000;
/** How long a measurement of the tasks' disk usage stays valid. */
const freshMs = 10_000;
/**
 * How long the agent waits for an evicted task to exit after the task's grace period has ended. After this
 * time, the agent may evict another task, as the kubelet does.
 */
const cleanUpMs = 30_000;

export class Evictor {
  readonly #options: EvictorOptions;
  readonly #clock: Clock;
  readonly #loop: Loop;
  #state: EvictionState = initialEvictionState;
  #pressures = new Map<Pressure, string>();
  #reclaimedMs = Number.NEGATIVE_INFINITY;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #diskCleanup: Promise<void> | undefined;
  /** The most recently evicted task, and the deadline for it to exit. */
  #last: { uid: string; leaves: EvictionView['leaving']; untilMs: number } | undefined;

  constructor(options: EvictorOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    const { logger } = options;
    this.#loop = new Loop({
      name: 'eviction',
      isAligned: true,
      clock: this.#clock,
      logger,
      intervalMs,
      step: () => this.runOnce(),
    });
    options.usage.onDisk(() => this.#enforceLimits());
  }

  start(): void {
    this.#loop.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#diskCleanup]);
  }

  /** Returns the pressure conditions for the node's status. */
  conditions(): NewCondition[] {
    return conditionReasons.map(({ type, pressed, relaxed }) => {
      const message = this.#pressures.get(type);
      return message === undefined
        ? { type, status: 'False', reason: relaxed }
        : { type, status: 'True', reason: pressed, message };
    });
  }

  async runOnce(): Promise<void> {
    const { observe, thresholds, transitionMs, usage } = this.#options;
    const nowMs = this.#clock.monotonicMs();
    const view = {
      observations: await observe(),
      thresholds,
      transitionMs,
      nowMs,
      leaving: this.#leaving(nowMs),
      isDiskReclaimed: nowMs - this.#measuredMs < freshMs,
    };
    const relaxed = decideEviction({ ...view, tasks: [] }, this.#state);
    if (relaxed.reclaimDisk) this.#startDiskCleanup();
    const isPressed = relaxed.pressures.size > 0;
    // Measure per-task usage only when a task may have to be evicted.
    if (isPressed) await usage.refresh();
    const tasks = isPressed ? usage.tasks().filter(isEvictable).map(candidate) : [];
    const decision = decideEviction({ ...view, tasks }, this.#state);
    this.#state = decision.memory;
    this.#setPressures(decision.pressures);
    if (decision.evict) this.#evict(decision.evict);
  }

  #leaving(nowMs: number): EvictionView['leaving'] {
    const last = this.#last;
    if (!last || nowMs >= last.untilMs) return undefined;
    const isThere = this.#options.records().some(({ uid, cleaned }) => uid === last.uid && !cleaned);
    return isThere ? last.leaves : undefined;
  }

  #evict({ uid, graceSeconds, message }: EvictionOrder): void {
    const graceMs = (graceSeconds ?? longestEvictionSeconds) * 1000;
    const untilMs = this.#clock.monotonicMs() + graceMs + cleanUpMs;
    this.#last = { uid, leaves: graceSeconds === 0 ? 'at once' : 'in time', untilMs };
    this.#options.evict(uid, { reason: 'Evicted', message }, graceSeconds);
  }

  /** Starts disk cleanup in the background, so that memory checks continue while it runs. */
  #startDiskCleanup(): void {
    const { logger } = this.#options;
    this.#diskCleanup ??= this.#reclaimDisk()
      .catch((error: unknown) =>
        logger.warn(
          { err: error },
          'failed to free disk space on the node by removing unused images and the logs of finished tasks',
        ),
      )
      .finally(() => {
        this.#diskCleanup = undefined;
      });
  }

  async #reclaimDisk(): Promise<void> {
    const { reclaimDisk, usage, logger } = this.#options;
    if (this.#clock.monotonicMs() - this.#reclaimedMs >= reclaimAgainMs) {
      logger.info({}, 'the disk is nearly full; removing unused images and the logs of finished tasks');
      this.#reclaimedMs = this.#clock.monotonicMs();
      await reclaimDisk();
    }
    await usage.measureDisk();
    this.#measuredMs = this.#clock.monotonicMs();
  }

  async #enforceLimits(): Promise<void> {
    const { usage, evict } = this.#options;
    for (const task of usage.storage().filter(isEvictable)) {
      const message = overStorageLimit(task);
      if (message !== undefined) evict(task.record.uid, { reason: 'Evicted', message, isOwnFault: true }, 0);
    }
  }

  #setPressures(pressures: Map<Pressure, string>): void {
    const before = this.#pressures;
    this.#pressures = pressures;
    if (conditionReasons.some(({ type }) => before.has(type) !== pressures.has(type)))
      this.#options.onChange();
    // Retain the original message of a pressure condition that is still active. A message that changed on
    // every check would cause a node status write each time.
    for (const [pressure, message] of before) if (pressures.has(pressure)) pressures.set(pressure, message);
  }
}

const conditionReasons: readonly { type: Pressure; pressed: string; relaxed: string }[] = [
  { type: 'MemoryPressure', pressed: 'AgentHasInsufficientMemory', relaxed: 'AgentHasSufficientMemory' },
  { type: 'DiskPressure', pressed: 'AgentHasDiskPressure', relaxed: 'AgentHasNoDiskPressure' },
  { type: 'PIDPressure', pressed: 'AgentHasInsufficientPID', relaxed: 'AgentHasSufficientPID' },
];

/**
 * Returns whether a task can be evicted. This includes a task that is already terminating, because eviction
 * can shorten its grace period.
 */
function isEvictable({ record }: { record: TaskRecord }): boolean {
  return !allContainersTerminated(record) && record.stop?.graceSeconds !== 0;
}

function candidate({ record, measured, disk }: TaskUsage): Candidate {
  const { spec } = record.task;
  const requests = taskRequests(spec);
  return {
    uid: record.uid,
    priority: effectivePriority(spec),
    requestedMemoryBytes: requests['memory'] ?? 0,
    memoryBytes: measured.usage.workingSetBytes,
    requestedDiskBytes: requests['ephemeral-storage'] ?? 0,
    diskBytes: disk?.usedBytes ?? 0,
    inodes: disk?.inodes ?? 0,
    processes: measured.usage.pids,
    isEnding: record.stop !== undefined,
    usesReclaimed: spec.lent ?? false,
    expendability: Math.min(...spec.containers.map((container) => expendableScore(container) ?? 0)),
  };
}
