/**
 * Raises the CPU weight of production tasks while they use less than they request. A weight that is proportional to the
 * request gives a task its share of a busy node, but makes it wait for other tasks' time slices whenever it wakes up.
 *
 * Invariant: a task repays the CPU time that it took beyond its request before its weight is raised again.
 */
import { bandOf } from '../../api/kinds/scheduling/priority-bands.ts';
import { isDataTask } from '../../api/kinds/storage/volume-names.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { taskCgroup } from '../hooks/cgroup.ts';
import { cpuShares, wholeTaskLimits } from '../task/limits.ts';
import { liveCid, type TaskRecord } from '../task/task-record.ts';
import type { Cgroups } from './control-groups.ts';

export interface CpuBoostOptions {
  cgroups: Pick<Cgroups, 'cpuNanos' | 'setCpuShares'>;
  cgroupParent: string;
  records: () => readonly TaskRecord[];
  logger: Logger;
  clock?: Clock;
}

interface Account {
  atMs: number;
  usedMs: number;
  /** The requested CPU time that the task has not used. Its weight is raised while this is positive. */
  creditMs: number;
}

const factor = 32;
const kernelMaxShares = 262_144;
const intervalMs = 1000;
/** A task can save up its request for this long, so that a short burst does not end the boost. */
const savingMs = 2000;

export class CpuBoost {
  readonly #options: CpuBoostOptions;
  readonly #clock: Clock;
  readonly #loop: Loop;
  readonly #accounts = new WeakMap<TaskRecord, Account>();

  constructor(options: CpuBoostOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    const step = async (): Promise<void> => this.#weigh((record, cores) => this.#settle(record, cores) > 0);
    this.#loop = new Loop({
      clock: this.#clock,
      logger: options.logger,
      name: 'cpu-boost',
      isAligned: true,
      intervalMs,
      step,
    });
  }

  start(): void {
    this.#loop.start();
  }

  /** Restores the ordinary weights, because the tasks keep running without the agent. */
  async stop(): Promise<void> {
    await this.#loop.stop();
    this.#weigh(() => false);
  }

  #weigh(isBoosted: (record: TaskRecord, cores: number) => boolean): void {
    const { cgroups, records } = this.#options;
    for (const record of records().filter(isEligible)) {
      const shares = wholeTaskLimits(record.task.spec, Infinity).cpuShares;
      const wanted = isBoosted(record, shares / cpuShares(1000)) ? shares * factor : shares;
      cgroups.setCpuShares(taskCgroup(this.#options, record), Math.min(kernelMaxShares, wanted));
    }
  }

  /** Updates the account of a task that requests `cores`, and returns its credit. */
  #settle(record: TaskRecord, cores: number): number {
    const atMs = this.#clock.monotonicMs();
    const usedMs = this.#options.cgroups.cpuNanos(taskCgroup(this.#options, record)) / 1e6;
    const last = this.#accounts.get(record) ?? { atMs, usedMs, creditMs: 0 };
    const unusedMs = cores * (atMs - last.atMs) - (usedMs - last.usedMs);
    // At its ordinary weight, a task gets extra CPU time only if others leave it, so it owes nothing for that.
    const changeMs = last.creditMs > 0 ? unusedMs : Math.max(0, unusedMs);
    const creditMs = Math.min(cores * savingMs, last.creditMs + changeMs);
    this.#accounts.set(record, { atMs, usedMs, creditMs });
    return creditMs;
  }
}

function isEligible({ task, containers }: TaskRecord): boolean {
  const band = bandOf(task.spec.priority ?? 0);
  return band !== 'batch' && band !== 'best-effort' && !isDataTask(task) && containers.some(liveCid);
}
