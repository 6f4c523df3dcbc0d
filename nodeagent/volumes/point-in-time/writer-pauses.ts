/**
 * Stops all writes to one volume of this node for a moment. It freezes the tasks that may write to the volume, and
 * keeps further containers of such tasks from starting. The writers of one volume are frozen at a time, because a
 * task may write to several.
 */

import type { PersistentVolume } from '../../../api/kinds/resources.ts';
import { pathOfVolume } from '../../../api/kinds/storage/volume-names.ts';
import { claimSourceOf } from '../../../api/kinds/tasks/task-claims.ts';
import type { Clock } from '../../../lib/clock.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { poll } from '../../../lib/poll.ts';
import { liveCid, type TaskRecord } from '../../task/task-record.ts';
import { type TaskFreezer, thaw, whileFrozen } from './freezer.ts';

export interface WriterPausesOptions {
  records: () => readonly TaskRecord[];
  freezerOf: (record: TaskRecord) => TaskFreezer;
  clock: Clock;
}

const maxPauseSeconds = 10;
const startPollMs = 50;
const startTimeoutMs = 5000;

export class WriterPauses {
  readonly #options: WriterPausesOptions;
  readonly #oneAtATime = new InFlightLimit(1);
  readonly #pauses = new Set<{ volume: PersistentVolume }>();
  /** When each task was last frozen, on the monotonic clock. The time is infinite while the task is frozen. */
  readonly #frozenUntilMs = new WeakMap<TaskRecord, number>();

  constructor(options: WriterPausesOptions) {
    this.#options = options;
  }

  /** Reports whether the task's containers must not start now. */
  holdsBack(record: TaskRecord): boolean {
    return [...this.#pauses].some(({ volume }) => writesTo(record, volume));
  }

  wasFrozenSince(record: TaskRecord, monotonicMs: number): boolean {
    return (this.#frozenUntilMs.get(record) ?? Number.NEGATIVE_INFINITY) >= monotonicMs;
  }

  /** Thaws the tasks that an earlier agent process left frozen, because it was killed with all its children. */
  async thawAll(): Promise<void> {
    const { records, freezerOf } = this.#options;
    await this.#oneAtATime.run(() => thaw(records().map(freezerOf)));
  }

  /** Runs `work` while nothing writes to the volume. Throws if that could not be ensured until its end. */
  async run(volume: PersistentVolume, work: (thawed: AbortSignal) => Promise<void>): Promise<void> {
    const pause = { volume };
    this.#pauses.add(pause);
    await this.#withoutWriters(volume, work).finally(() => this.#pauses.delete(pause));
  }

  async #withoutWriters(
    volume: PersistentVolume,
    work: (thawed: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const { records, clock } = this.#options;
    const writers = (): TaskRecord[] => records().filter((record) => writesTo(record, volume));
    // Wait for starting containers, because a container runtime fails to create a container in a frozen cgroup.
    const polling = { clock, intervalMs: startPollMs, timeoutMs: startTimeoutMs };
    if (!(await poll(() => !writers().some(isStarting), polling)))
      throw new Error('a task that writes to the volume is still starting');
    const starts = new Map(writers().map((record) => [record.uid, startsOf(record)]));
    const running = writers().filter(({ containers }) => containers.some(liveCid));
    // Work on an idle volume has no time limit, so it must not make the pauses of other volumes wait.
    if (running.length === 0) await work(new AbortController().signal);
    else await this.#oneAtATime.run(() => this.#freeze(running, work));
    // A container whose start was allowed just before the pause may have started during the copy.
    if (writers().some((record) => startsOf(record) > (starts.get(record.uid) ?? 0)))
      throw new Error('a task that writes to the volume started during the copy');
  }

  async #freeze(running: readonly TaskRecord[], work: (thawed: AbortSignal) => Promise<void>): Promise<void> {
    const { freezerOf, clock } = this.#options;
    for (const record of running) this.#frozenUntilMs.set(record, Number.POSITIVE_INFINITY);
    await whileFrozen({ freezers: running.map(freezerOf), maxSeconds: maxPauseSeconds, clock }, work).finally(
      () => {
        for (const record of running) this.#frozenUntilMs.set(record, clock.monotonicMs());
      },
    );
  }
}

const isStarting = ({ containers }: TaskRecord): boolean =>
  containers.some(({ life }) => life.state === 'starting');

const startsOf = ({ containers }: TaskRecord): number =>
  containers.reduce((sum, { starts }) => sum + starts, 0);

function writesTo({ task }: TaskRecord, volume: PersistentVolume): boolean {
  const { metadata, spec } = task;
  const { claimRef } = volume.spec;
  const path = pathOfVolume(volume);
  return (spec.volumes ?? []).some((source) => {
    const [claim, direct] = [claimSourceOf(task, source), source.persistentVolume];
    if (direct) return direct.name === volume.metadata.name && !direct.readOnly && !direct.pointInTime;
    if (!claim || claim.readOnly) return false;
    const isSamePath = path !== undefined && spec.claimPaths?.[claim.claimName] === path;
    return isSamePath || (claimRef?.namespace === metadata.namespace && claimRef?.name === claim.claimName);
  });
}
