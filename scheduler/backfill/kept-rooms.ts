/**
 * Rooms that are kept on nodes for tasks, while those in their way end. Part of the cluster state, which charges them to their
 * nodes: here is what has become of them.
 */
import type { NodeTable } from '../core/cell/node-table.ts';
import type { Resident, Residents } from '../core/cell/residents.ts';
import type { Footprint, SchedulingTask } from '../core/cell/scheduling-task.ts';
import type { PlacedTask } from '../placed-task.ts';

/** Kept on a node for a task, while those that are in its way end. */
export interface KeptRoom {
  node: string;
  task: SchedulingTask;
  /** The uids of those it waits for. */
  awaited: readonly string[];
  /** When enough of those there have ended by themselves, in milliseconds since the epoch. */
  endsByMs?: number;
}

interface Surroundings {
  table: NodeTable;
  residents: Residents;
  /** By uid. */
  placed: ReadonlyMap<string, PlacedTask>;
}

export class KeptRooms {
  /** The time, in milliseconds since the epoch; undefined where nobody tells it. */
  nowMs: number | undefined;
  /** By job: when all its tasks are ended, if they run so long, in milliseconds since the epoch. */
  readonly jobEnds = new Map<string, number>();
  readonly #table: NodeTable;
  readonly #residents: Residents;
  readonly #placed: ReadonlyMap<string, PlacedTask>;
  /** By uid of the task it is kept for. */
  readonly #rooms = new Map<string, KeptRoom>();

  /** By priority: when the newest of the tasks that were placed was made. */
  readonly #newestPlaced = new Map<number, string>();

  constructor({ table, residents, placed }: Surroundings) {
    this.#table = table;
    this.#residents = residents;
    this.#placed = placed;
  }

  get(uid: string): KeptRoom | undefined {
    return this.#rooms.get(uid);
  }

  set(uid: string, room: KeptRoom): void {
    this.#rooms.set(uid, room);
  }

  delete(uid: string): void {
    this.#rooms.delete(uid);
  }

  /** Rooms count as taken, so one that is ready leaves nothing below zero; those for lesser tasks make way. */
  isReady(uid: string): boolean {
    const room = this.#rooms.get(uid);
    return room !== undefined && this.#isLeft(room, this.lesserThan(uid));
  }

  /** The rooms on its node that have to make way for it, those of the least important tasks first. */
  lesserThan(uid: string): readonly Resident[] {
    const room = this.#rooms.get(uid);
    if (!room) return [];
    const lesser = this.#lesserBeside(room);
    const count = lesser.findIndex((_, at) => this.#isLeft(room, lesser.slice(0, at)));
    return count < 0 ? lesser : lesser.slice(0, count);
  }

  #lesserBeside({ node, task }: KeptRoom): Resident[] {
    return this.keepersOn(this.#table.slotOf(node))
      .filter(({ priority }) => priority < task.priority)
      .sort((left, right) => left.priority - right.priority);
  }

  /** Whether the node has what the room takes, or would take if it were kept, if these left. */
  #isLeft({ node, task }: KeptRoom, leaving: readonly Resident[]): boolean {
    const slot = this.#table.slotOf(node);
    if (slot === undefined) return false;
    const isKept = this.#rooms.has(task.uid);
    return Object.entries(task.requests).every(([resource, amount]) => {
      const free = this.#table.resource(resource)?.free[slot] ?? 0;
      const left = leaving.reduce((sum, { requests }) => sum + (requests[resource] ?? 0), free);
      return left >= (isKept ? 0 : amount);
    });
  }

  /** Somebody the room waits for is still on the way out, and will leave enough. */
  isAwaiting(room: KeptRoom): boolean {
    const leaving = room.endsByMs === undefined ? this.#toldToEnd(room) : this.#endingBy(room);
    return leaving.length > 0 && this.#isLeft(room, [...leaving, ...this.#lesserBeside(room)]);
  }

  #toldToEnd({ node, awaited }: KeptRoom): PlacedTask[] {
    return awaited
      .flatMap((uid) => this.#placed.get(uid) ?? [])
      .filter((placed) => placed.node === node && placed.ending);
  }

  #endingBy({ node, endsByMs = 0 }: KeptRoom): PlacedTask[] {
    return this.#residents
      .on(this.#table.slotOf(node) ?? -1)
      .flatMap(({ uid }) => this.#placed.get(uid) ?? [])
      .filter((placed) => placed.ending || this.endOf(placed) <= endsByMs);
  }

  /** When the task ends at the latest, in milliseconds since the epoch; infinite when nobody knows. */
  endOf({ startedMs, assumed, footprint }: PlacedTask): number {
    return this.endIfStarted(footprint, assumed ? (this.nowMs ?? 0) : startedMs);
  }

  endIfStarted({ lastsMs = Number.POSITIVE_INFINITY, job = '' }: Footprint, startedMs: number): number {
    return Math.min(startedMs + lastsMs, this.jobEnds.get(job) ?? Number.POSITIVE_INFINITY);
  }

  /** A task was placed that was next: those that were there before it and still wait are overtaken. */
  notePlaced({ priority, created }: SchedulingTask): void {
    if (created > (this.#newestPlaced.get(priority) ?? '')) this.#newestPlaced.set(priority, created);
  }

  /** Whether a later task, no more important, got a place: then waiting for its turn has no end by itself. */
  isOvertaken({ priority, created }: SchedulingTask): boolean {
    for (const [other, newest] of this.#newestPlaced) if (other <= priority && newest > created) return true;
    return false;
  }

  /** Those that wait for tasks to end by themselves. */
  byEnds(): readonly KeptRoom[] {
    if (this.#rooms.size === 0) return [];
    return [...this.#rooms.values()].filter(({ endsByMs }) => endsByMs !== undefined);
  }

  /** Whom rooms are kept for there. */
  keepersOn(slot = -1): Resident[] {
    if (this.#rooms.size === 0) return [];
    return this.#residents.on(slot).filter(({ isReservation }) => isReservation);
  }
}
