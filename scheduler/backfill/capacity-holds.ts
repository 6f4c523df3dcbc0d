/**
 * Tracks capacity holds. A hold sets aside capacity on a node for a pending task until the tasks that block
 * it have terminated. The scheduler's cluster state counts each hold as allocated on its node. This module
 * reports whether the pending task can use the held capacity yet.
 */
import type { NodeTable } from '../core/snapshot/node-table.ts';
import type { Resident, Residents } from '../core/snapshot/residents.ts';
import type { Footprint, SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import type { PlacedTask } from '../placed-task.ts';

/** Capacity held on a node for a pending task while the tasks that block it terminate. */
export interface CapacityHold {
  node: string;
  task: SchedulingTask;
  /** The UIDs of the tasks that must terminate before the pending task can use the held capacity. */
  awaited: readonly string[];
  /**
   * The time by which the pending task can use the held capacity, in milliseconds since the epoch. By then,
   * enough of the node's tasks will have reached their deadlines and terminated.
   */
  endsByMs?: number;
}

interface CapacityHoldsOptions {
  table: NodeTable;
  residents: Residents;
  /** The tasks that are assigned to a node, by UID. */
  placed: ReadonlyMap<string, PlacedTask>;
}

export class CapacityHolds {
  /** The current time in milliseconds since the epoch. Undefined if the caller supplies no time. */
  nowMs: number | undefined;
  /**
   * Each job's deadline, in milliseconds since the epoch. When the deadline passes, the job's remaining tasks
   * are terminated.
   */
  readonly jobDeadlines = new Map<string, number>();
  readonly #table: NodeTable;
  readonly #residents: Residents;
  readonly #placed: ReadonlyMap<string, PlacedTask>;
  /** The capacity that is set aside for each pending task, keyed by the task's UID. */
  readonly #holds = new Map<string, CapacityHold>();

  /**
   * Used to detect starvation, where a task stays pending while newer tasks are scheduled ahead of it. Maps
   * each priority to the creation timestamp of the newest task that was scheduled with that priority.
   */
  readonly #newestPlaced = new Map<number, string>();

  constructor({ table, residents, placed }: CapacityHoldsOptions) {
    this.#table = table;
    this.#residents = residents;
    this.#placed = placed;
  }

  get(uid: string): CapacityHold | undefined {
    return this.#holds.get(uid);
  }

  set(uid: string, hold: CapacityHold): void {
    this.#holds.set(uid, hold);
  }

  delete(uid: string): void {
    this.#holds.delete(uid);
  }

  /**
   * Reports whether the capacity that is set aside on a node for a pending task has become free, so that the
   * task can start.
   *
   * For example, 2 CPUs are set aside on a 4-CPU node. The task can start once the other tasks there request
   * at most 2 CPUs. Capacity set aside for other pending tasks counts as requested too, unless those tasks
   * have a lower priority.
   */
  isReady(uid: string): boolean {
    const hold = this.#holds.get(uid);
    return hold !== undefined && this.#fitsWithout(hold, this.lowerPriorityThan(uid));
  }

  /**
   * A hold is capacity that is set aside on a node for a pending task. Returns the holds that must be
   * released so that the task with this UID fits on the node where it has its own hold. Only the holds of
   * lower-priority tasks are considered, lowest priority first.
   */
  lowerPriorityThan(uid: string): readonly Resident[] {
    const hold = this.#holds.get(uid);
    if (!hold) return [];
    const lesser = this.#lowerPriorityHolds(hold);
    const count = lesser.findIndex((_, at) => this.#fitsWithout(hold, lesser.slice(0, at)));
    return count < 0 ? lesser : lesser.slice(0, count);
  }

  #lowerPriorityHolds({ node, task }: CapacityHold): Resident[] {
    return this.holdsOn(this.#table.slotOf(node))
      .filter(({ priority }) => priority < task.priority)
      .sort((left, right) => left.priority - right.priority);
  }

  /**
   * Reports whether a pending task would fit on the node after the `leaving` tasks are removed. This works
   * whether or not capacity is already held for the pending task.
   */
  #fitsWithout({ node, task }: CapacityHold, leaving: readonly Resident[]): boolean {
    const slot = this.#table.slotOf(node);
    if (slot === undefined) return false;
    const isKept = this.#holds.has(task.uid);
    return Object.entries(task.requests).every(([resource, amount]) => {
      const free = this.#table.resource(resource)?.free[slot] ?? 0;
      const left = leaving.reduce((sum, { requests }) => sum + (requests[resource] ?? 0), free);
      return left >= (isKept ? 0 : amount);
    });
  }

  /**
   * Reports whether a pending task should keep waiting for the capacity that is held for it on a node. It
   * should keep waiting only if some tasks on that node are still expected to terminate, and their
   * termination will free enough resources.
   */
  isAwaiting(hold: CapacityHold): boolean {
    const leaving = hold.endsByMs === undefined ? this.#terminatingVictims(hold) : this.#endingBy(hold);
    return leaving.length > 0 && this.#fitsWithout(hold, [...leaving, ...this.#lowerPriorityHolds(hold)]);
  }

  #terminatingVictims({ node, awaited }: CapacityHold): PlacedTask[] {
    return awaited
      .flatMap((uid) => this.#placed.get(uid) ?? [])
      .filter((placed) => placed.node === node && placed.ending);
  }

  #endingBy({ node, endsByMs = 0 }: CapacityHold): PlacedTask[] {
    return this.#residents
      .on(this.#table.slotOf(node) ?? -1)
      .flatMap(({ uid }) => this.#placed.get(uid) ?? [])
      .filter((placed) => placed.ending || this.endOf(placed) <= endsByMs);
  }

  /**
   * Returns the latest time at which the task terminates, in milliseconds since the epoch, or infinity if it
   * has no deadline.
   */
  endOf({ startedMs, assumed, footprint }: PlacedTask): number {
    return this.endIfStarted(footprint, assumed ? (this.nowMs ?? 0) : startedMs);
  }

  endIfStarted({ lastsMs = Number.POSITIVE_INFINITY, job = '' }: Footprint, startedMs: number): number {
    return Math.min(startedMs + lastsMs, this.jobDeadlines.get(job) ?? Number.POSITIVE_INFINITY);
  }

  /**
   * Records that the scheduler placed a task. `isOvertaken` uses these records to detect that a task is still
   * pending although a newer task has been placed.
   */
  notePlaced({ priority, created }: SchedulingTask): void {
    if (created > (this.#newestPlaced.get(priority) ?? '')) this.#newestPlaced.set(priority, created);
  }

  /**
   * Reports whether another task has overtaken this pending task. That is the case if the scheduler has
   * placed a newer task of equal or lower priority. The pending task could then starve unless capacity is
   * held for it.
   */
  isOvertaken({ priority, created }: SchedulingTask): boolean {
    for (const [other, newest] of this.#newestPlaced) if (other <= priority && newest > created) return true;
    return false;
  }

  /**
   * Lists the cases in which a pending task is waiting for running tasks on a node to reach their deadlines.
   * The capacity that those tasks free is set aside for the pending task. The scheduler uses this list for
   * backfill: a short task may borrow that capacity if it will finish before the pending task needs it.
   */
  awaitingDeadlines(): readonly CapacityHold[] {
    if (this.#holds.size === 0) return [];
    return [...this.#holds.values()].filter(({ endsByMs }) => endsByMs !== undefined);
  }

  /**
   * Returns the capacity that the scheduler is holding on a node for pending tasks. `slot` is the node's row
   * in the scheduler's node table.
   */
  holdsOn(slot = -1): Resident[] {
    if (this.#holds.size === 0) return [];
    return this.#residents.on(slot).filter(({ isReservation }) => isReservation);
  }
}
