/**
 * Measures a simulated cluster: the mean and peak utilization of each resource, and the fragmentation of free
 * capacity.
 *
 * For one task, fragmentation is the fraction of free CPU that is on nodes where the task would not fit. This
 * fraction is computed for each of the most frequent resource requests in the trace. The reported value is
 * their mean, weighted by frequency.
 */
import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import type { Snapshot } from '../core/snapshot/snapshot.ts';

export interface Sample {
  /** The time of the sample, in seconds of trace time. */
  at: number;
  running: number;
  waiting: number;
  /** For each resource, the fraction of the cluster's allocatable amount that tasks have requested. */
  used: Record<string, number>;
  /**
   * The fraction of free CPU that a typical task cannot use, because that CPU is on nodes where the task does
   * not fit.
   */
  fragmentation: number;
}

interface Total {
  used: number;
  allocatable: number;
  /**
   * The resource's usage accumulated over time: the sum of each used amount multiplied by its duration in
   * seconds.
   */
  integral: number;
  peak: number;
}

interface Counts {
  running: number;
  waiting: number;
}

/**
 * How many task sizes (combinations of resource requests) are used to measure fragmentation. The most common
 * sizes in the workload are used. For each size, free CPU counts as fragmented if it is on a node where a
 * task of that size does not fit.
 */
const frequentRequests = 20;

export class ClusterMeter {
  readonly samples: Sample[] = [];
  running = 0;
  peakAt: number;
  readonly #snapshot: Snapshot;
  readonly #totals = new Map<string, Total>();
  readonly #shapes = new Map<string, { requests: ResourceAmounts; count: number }>();
  readonly #startsAt: number;
  readonly #interval: number;
  #at: number;
  #nextSample: number;
  #fullest = -1;

  constructor(snapshot: Snapshot, { startsAt, interval }: { startsAt: number; interval: number }) {
    this.#snapshot = snapshot;
    this.#startsAt = this.#at = this.#nextSample = this.peakAt = startsAt;
    this.#interval = interval;
  }

  /**
   * Records the resource requests of a newly arrived task. The recorded requests are used to measure the
   * cluster's fragmentation.
   */
  expect({ requests }: SchedulingTask): void {
    const key = JSON.stringify(requests);
    const shape = this.#shapes.get(key);
    if (shape) shape.count++;
    else this.#shapes.set(key, { requests, count: 1 });
  }

  add({ requests }: SchedulingTask): void {
    this.running++;
    for (const resource in requests) this.#total(resource).used += requests[resource] ?? 0;
    let fullness = 0;
    for (const total of this.#totals.values()) {
      total.peak = Math.max(total.peak, total.used);
      if (Number.isFinite(total.allocatable) && total.allocatable > 0)
        fullness += total.used / total.allocatable;
    }
    if (fullness <= this.#fullest) return;
    this.#fullest = fullness;
    this.peakAt = this.#at;
  }

  remove({ requests }: SchedulingTask): void {
    this.running--;
    for (const resource in requests) this.#total(resource).used -= requests[resource] ?? 0;
  }

  /**
   * Advances the simulated time to `at`. Assumes that resource usage has been constant since the last call.
   */
  pass(at: number, counts: Counts): void {
    if (at >= this.#nextSample && at > this.#startsAt) {
      this.sample(this.#at, counts);
      this.#nextSample = at + this.#interval;
    }
    for (const total of this.#totals.values()) total.integral += total.used * (at - this.#at);
    this.#at = at;
  }

  sample(at: number, { running, waiting }: Counts): void {
    const used = Object.fromEntries(
      [...this.#shares()].map(([resource, total]) => [resource, shareOf(total)]),
    );
    this.samples.push({ at, running, waiting, used, fragmentation: this.#fragmentation() });
  }

  /** Returns the mean and peak requested fraction of every resource that has a finite capacity. */
  utilisation(): Record<string, { mean: number; peak: number }> {
    const seconds = this.#at - this.#startsAt;
    const shares = [...this.#shares()].map(([resource, total]) => {
      const { integral, allocatable, peak } = total;
      const mean = seconds > 0 ? integral / seconds / allocatable : shareOf(total);
      return [resource, { mean, peak: peak / allocatable }] as const;
    });
    return Object.fromEntries(shares);
  }

  *#shares(): Iterable<[string, Total]> {
    for (const [resource, total] of this.#totals) {
      if (Number.isFinite(total.allocatable) && total.allocatable > 0) yield [resource, total];
    }
  }

  #total(resource: string): Total {
    let total = this.#totals.get(resource);
    if (!total) {
      const { size, present } = this.#snapshot;
      const column = this.#snapshot.resource(resource)?.allocatable;
      let allocatable = 0;
      for (let slot = 0; slot < size; slot++) if (present[slot] === 1) allocatable += column?.[slot] ?? 0;
      this.#totals.set(resource, (total = { used: 0, allocatable, integral: 0, peak: 0 }));
    }
    return total;
  }

  #fragmentation(): number {
    const shapes = [...this.#shapes.values()].sort((left, right) => right.count - left.count);
    const frequent = shapes.slice(0, frequentRequests);
    const tasks = frequent.reduce((sum, { count }) => sum + count, 0);
    const free = this.#freeCpu(() => true);
    if (tasks === 0 || free === 0) return 0;
    return frequent.reduce((sum, { requests, count }) => {
      const lost = this.#freeCpu((slot) => !this.#takes(requests, slot));
      return sum + ((count / tasks) * lost) / free;
    }, 0);
  }

  #takes(requests: ResourceAmounts, slot: number): boolean {
    for (const resource in requests) {
      const column = this.#snapshot.resource(resource);
      if ((column?.free[slot] ?? 0) < (requests[resource] ?? 0)) return false;
    }
    return true;
  }

  #freeCpu(counts: (slot: number) => boolean): number {
    const { size, present } = this.#snapshot;
    const free = this.#snapshot.resource('cpu')?.free;
    let sum = 0;
    for (let slot = 0; slot < size; slot++)
      if (present[slot] === 1 && counts(slot)) sum += Math.max(0, free?.[slot] ?? 0);
    return sum;
  }
}

function shareOf({ used, allocatable }: Total): number {
  return used / allocatable;
}
