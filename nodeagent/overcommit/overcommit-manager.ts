/**
 * Implements overcommit. Tasks often request more resources than they use. The node lends the unused part
 * (the reclaimable resources) to lower-priority tasks. This takes two periodic steps:
 * - After each usage sample, the agent forecasts each task's usage, and reports the reclaimable resources in
 *   the node's status.
 * - Every second, the agent checks free memory, and evicts borrowing tasks before memory runs out.
 *
 * The forecasts are saved to a file and survive agent restarts. Without that file, the node lends nothing
 * until it has new forecasts.
 */

import { join } from 'node:path';
import { defaultForecastDecay, defaultForecastSafety } from '../../api/kinds/autoscaling/usage-forecast.ts';
import { sumAllocatedResources } from '../../api/kinds/reservations/allocated-resources.ts';
import type { Task } from '../../api/kinds/resources.ts';
import { effectivePriority } from '../../api/kinds/scheduling/priority-bands.ts';
import {
  hasDedicatedCapacity,
  reclaimedResourceNames,
} from '../../api/kinds/scheduling/reclaimed-resources.ts';
import type { ResourceAmounts, ResourceList } from '../../api/meta/quantity.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { readCachedState, writeState } from '../../lib/state-file.ts';
import { usageOfAllTasks } from '../cgroup/build-cgroup.ts';
import type { Cgroups } from '../cgroup/cgroups.ts';
import { taskCgroup } from '../hooks/cgroup.ts';
import type { TaskUsage, UsageSampler } from '../stats/usage-sampler.ts';
import { type Amounts, quantities } from '../stats/usage-window.ts';
import { allContainersTerminated, type Eviction, type TaskRecord } from '../task/task-record.ts';
import {
  evictionForCpu,
  evictionForMemory,
  type MemoryView,
  type OvercommitTask,
  type ReclaimEviction,
  starvingSince,
} from './decide-reclaim-eviction.ts';
import { type Margin, marginAfterEviction, marginAfterTime, newMargin } from './margin.ts';
import {
  type Forecasts,
  type Owner,
  reclaimable,
  told,
  updatedForecasts,
  zeroAmounts,
} from './reclaimable.ts';
import { unusedUnits } from './unused-reservations.ts';

export interface OvercommitOptions {
  /**
   * The half-life of a task's usage forecast. After a peak, the forecast decays towards the task's current
   * usage at this rate.
   */
  halfLifeMs: number;
  /**
   * The target eviction rate for tasks that run on overcommitted capacity, in evictions per 24 hours of task
   * run time.
   */
  evictionsPerDay: number;
  /** The node's allocatable CPU and memory. */
  allocatable: Amounts;
  /**
   * The amount of memory to keep free. When less is free, tasks that run on overcommitted capacity are
   * evicted.
   */
  reserveBytes: number;
  /** The memory limit of the cgroup that contains all tasks. */
  memoryBytes: number;
  availableBytes: () => Promise<number | undefined>;
  cgroups: Pick<Cgroups, 'usage'>;
  /** The parent cgroup of all tasks. */
  cgroupParent: string;
  usage: Pick<UsageSampler, 'tasks'>;
  records: () => readonly TaskRecord[];
  /**
   * Returns all tasks that are bound to the node. This includes tasks that run nothing and only hold capacity
   * for a Reservation.
   */
  bound?: () => readonly Task[];
  evict: (uid: string, eviction: Eviction, graceSeconds?: number) => void;
  /** Called when the amount of resources offered for overcommit changes. */
  onChange: () => void;
  /** The directory in which the usage forecasts are saved. */
  directory: string;
  logger: Logger;
  clock?: Clock;
}

interface OvercommitState {
  forecasts: Forecasts;
  margin: Margin;
  /** The CPU and memory that the node's status currently offers for overcommit. */
  told: Amounts;
}

/**
 * The fraction that is added to each task's forecast usage, to cover small fluctuations. Large usage spikes
 * are covered by a separate safety margin (margin.ts).
 */
const forecastMargin = 0.1;
const watchMs = 1000;
const saveMs = 5 * 60_000;

export class OvercommitManager {
  readonly #options: OvercommitOptions;
  readonly #clock: Clock;
  readonly #watch: Loop;
  readonly #saving: Loop;
  /**
   * Usage forecasts are timestamped with the monotonic clock's time plus this offset. The offset makes new
   * timestamps continue from those that the agent saved to disk before it restarted.
   */
  readonly #offsetMs: number;
  #state: OvercommitState;
  #before: MemoryView | undefined;
  #starvingSince: number | undefined;

  constructor(options: OvercommitOptions, learnt?: OvercommitState) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#state = learnt ?? { forecasts: {}, margin: newMargin(this.#clock.now()), told: zeroAmounts };
    // Measure time with the monotonic clock, continuing from the timestamp in the saved state. The agent's
    // record of each task's peak usage decays over time. With this clock, the peaks decay only while the
    // agent runs, and changes to the system clock do not affect them.
    this.#offsetMs = this.#state.margin.atMs - this.#clock.monotonicMs();
    const loop = { clock: this.#clock, logger: options.logger };
    this.#watch = new Loop({
      ...loop,
      name: 'lent-memory',
      isAligned: true,
      intervalMs: watchMs,
      step: () => this.watch(),
    });
    this.#saving = new Loop({ ...loop, name: 'lending-file', intervalMs: saveMs, step: () => this.#save() });
  }

  /**
   * Creates the overcommit manager, and loads the task usage forecasts that the previous agent process saved.
   */
  static async open(options: OvercommitOptions): Promise<OvercommitManager> {
    return new OvercommitManager(options, await loadState(options.directory));
  }

  start(): void {
    this.#watch.start();
    this.#saving.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#watch.stop(), this.#saving.stop()]);
    await this.#save().catch((err: unknown) =>
      this.#options.logger.warn({ err }, 'failed to save the usage history'),
    );
  }

  /**
   * The resources that tasks have requested but are not expected to use. The node's status offers them to
   * other tasks (overcommit).
   */
  get reclaimable(): ResourceList {
    return quantities(this.#state.told);
  }

  /**
   * Updates the tasks' usage forecasts and the resources offered for overcommit. Called after each usage
   * sample.
   */
  follow(): void {
    const {
      usage,
      records,
      bound = () => [],
      allocatable,
      halfLifeMs,
      evictionsPerDay: budget,
      onChange,
    } = this.#options;
    const atMs = this.#clock.monotonicMs() + this.#offsetMs;
    const measured = new Map(usage.tasks().map((task) => [task.record.uid, task]));
    const live = records().filter((record) => !allContainersTerminated(record));
    const owners = live.filter(isOwner).map((record) => ownerOf(record, measured.get(record.uid)));
    const guests = guestsOf(live, measured);
    const decay = { ...defaultForecastDecay, peakHalfLifeMs: halfLifeMs };
    const margin = marginAfterTime(this.#state.margin, { atMs, overcommitted: guests.length, budget });
    const forecasts = updatedForecasts(this.#state.forecasts, owners, { atMs, decay });
    const caution = { ...defaultForecastSafety, margin: forecastMargin, surging: margin.surging };
    const before = this.#state.told;
    const [idle, kept] = [reclaimable(forecasts, owners, caution), unusedUnits(bound())];
    const lendable = {
      cpuMilli: idle.cpuMilli + kept.cpuMilli,
      memoryBytes: idle.memoryBytes + kept.memoryBytes,
    };
    const next = told(before, lendable, allocatable);
    this.#state = { forecasts, margin, told: next };
    if (next.cpuMilli !== before.cpuMilli || next.memoryBytes !== before.memoryBytes) onChange();
    this.#returnCpu(live, measured, guests);
  }

  #returnCpu(
    live: readonly TaskRecord[],
    measured: ReadonlyMap<string, TaskUsage>,
    overcommitted: readonly OvercommitTask[],
  ): void {
    const usedMilli = live
      .filter((record) => !isLent(record))
      .reduce((sum, { uid }) => sum + (measured.get(uid)?.measured.cpuMilli ?? 0), 0);
    const now = {
      atMs: this.#clock.monotonicMs(),
      leftMilli: this.#options.allocatable.cpuMilli - usedMilli,
      requestedMilli: requestsOf(live)[reclaimedResourceNames.cpu] ?? 0,
    };
    this.#starvingSince = starvingSince(now, this.#starvingSince);
    const back = evictionForCpu(now, { since: this.#starvingSince, overcommitted });
    if (!back) return;
    this.#starvingSince = now.atMs;
    this.#end(back);
  }

  async watch(): Promise<void> {
    const { records, cgroups, cgroupParent, availableBytes, memoryBytes, reserveBytes } = this.#options;
    const live = records().filter((record) => !allContainersTerminated(record));
    const lent = live.filter(isLent);
    if (lent.length === 0) {
      this.#before = undefined;
      return;
    }
    const available = await availableBytes();
    const used = usageOfAllTasks(cgroups, cgroupParent).workingSetBytes;
    const overcommitted = lent.map((record) =>
      guestOf(record, cgroups.usage(taskCgroup(this.#options, record))),
    );
    const left = memoryBytes - used;
    const now: MemoryView = {
      atMs: this.#clock.monotonicMs(),
      leftBytes: Math.min(left, available ?? left),
      ownersBytes: used - overcommitted.reduce((sum, guest) => sum + guest.memoryBytes, 0),
      requestedBytes: requestsOf(live)['memory'] ?? 0,
    };
    const back = evictionForMemory(now, { overcommitted, reserveBytes, before: this.#before });
    this.#before = now;
    if (!back) return;
    this.#stopOfferingMemory();
    this.#end(back);
  }

  /**
   * Stops offering memory for overcommit until the next usage sample. Called after a task was evicted to free
   * memory. The usage forecasts do not reflect the memory spike yet. If the node kept offering memory, the
   * task that replaces the evicted one would be scheduled here again.
   */
  #stopOfferingMemory(): void {
    const { told: before } = this.#state;
    if (before.memoryBytes === 0) return;
    this.#state = { ...this.#state, told: { ...before, memoryBytes: 0 } };
    this.#options.onChange();
  }

  #end({ uid, graceSeconds, message }: ReclaimEviction): void {
    const { evict, evictionsPerDay, logger } = this.#options;
    logger.info(
      { uid, message },
      'evicting a task that runs on reclaimed resources (requested by other tasks but unused)',
    );
    this.#state = { ...this.#state, margin: marginAfterEviction(this.#state.margin, evictionsPerDay) };
    evict(uid, { reason: 'RoomReclaimed', message }, graceSeconds);
  }

  async #save(): Promise<void> {
    await writeState(fileIn(this.#options.directory), this.#state);
  }
}

function fileIn(directory: string): string {
  return join(directory, 'lending.json');
}

/**
 * Loads the saved overcommit state, which includes the usage forecasts. Returns undefined if the state file
 * is missing or invalid. Forecasting then starts from scratch.
 */
async function loadState(directory: string): Promise<OvercommitState | undefined> {
  const {
    forecasts,
    margin,
    told: before,
  } = (await readCachedState<OvercommitState>(fileIn(directory))) ?? {};
  if (!forecasts || !margin || !before) return undefined;
  const numbers = [margin.ends, margin.taskDays, margin.atMs, before.cpuMilli, before.memoryBytes];
  if (!numbers.every(Number.isFinite)) return undefined;
  // State files from older agents do not store the fraction of tasks that are assumed to spike at the same
  // time (`surging`). For such a file, start again from the default safety margin.
  const known = Number.isFinite(margin.surging) ? margin : newMargin(margin.atMs);
  return { forecasts, margin: known, told: before };
}

function isLent({ task }: TaskRecord): boolean {
  return task.spec.lent === true;
}

/**
 * Returns whether the task is in the production or monitoring priority band. Such a task always has dedicated
 * capacity for its requests, and never runs on overcommitted resources.
 */
function isOwner({ task }: TaskRecord): boolean {
  return hasDedicatedCapacity(task.spec);
}

/**
 * Sums the tasks' resource requests, by resource name. A task that runs on overcommitted capacity requests
 * its CPU and memory under separate resource names, so those amounts are not added to `cpu` and `memory`.
 */
function requestsOf(records: readonly TaskRecord[]): ResourceAmounts {
  return sumAllocatedResources(records.map(({ task }) => task));
}

function ownerOf(record: TaskRecord, usage: TaskUsage | undefined): Owner {
  const { cpu: cpuMilli = 0, memory: memoryBytes = 0 } = requestsOf([record]);
  const used = usage?.measured.cpuMilli;
  const measured = usage?.measured.usage.workingSetBytes ?? 0;
  return {
    uid: record.uid,
    requests: { cpuMilli, memoryBytes },
    ...(used === undefined ? {} : { used: { cpuMilli: used, memoryBytes: measured } }),
  };
}

function guestsOf(live: readonly TaskRecord[], measured: ReadonlyMap<string, TaskUsage>): OvercommitTask[] {
  return live.filter(isLent).flatMap((record) => {
    const usage = measured.get(record.uid)?.measured.usage;
    return usage ? [guestOf(record, usage)] : [];
  });
}

function guestOf(
  record: TaskRecord,
  { workingSetBytes, cpuNanos }: { workingSetBytes: number; cpuNanos: number },
): OvercommitTask {
  return {
    uid: record.uid,
    priority: effectivePriority(record.task.spec),
    requestedMemoryBytes: requestsOf([record])[reclaimedResourceNames.memory] ?? 0,
    memoryBytes: workingSetBytes,
    workNanos: cpuNanos,
    isEnding: record.stop !== undefined,
  };
}
