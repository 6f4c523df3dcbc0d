/**
 * The tasks that wait for a node (kube-scheduler's PriorityQueue):
 *
 *   add ──▶ active ──take──▶ deciding ──remove──▶ bound
 *             ▲  ▲              │  └──retry──▶ backoff (1 2 4 8 10 10 … s)
 *             │  └── flush ─────┼─────────────────┘ ▲
 *             └── wake ── parked ◀──park            └── woken before its backoff is over, or its preemption refused
 *
 * A preemptor whose room is ready goes from parked or backoff to active at once (activate).
 *
 * Parked tasks take no time until something happens that may help them: each class of like tasks
 * remembers the filters that refused it, and an event wakes it only if one of them takes the hint. First a few
 * of the class, and more with each that gets a place: a million alike cost no more than these few.
 * Whatever the hints miss comes back after five minutes.
 *
 * Invariant: a task is in exactly one place; whoever is removed is never handed out.
 */
import type { Clock } from '../lib/clock.ts';
import type { SchedulingTask } from './core/cell/scheduling-task.ts';
import type { ClusterEvent } from './core/plugin.ts';
import type { QueueSort } from './core/profile.ts';
import { Heap } from './heap.ts';

export interface QueuedTask {
  readonly task: SchedulingTask;
  /** Decisions that failed. */
  attempts: number;
  /** Since when it has waited here, and when it last had the turn of those that wait long (monotonic). */
  sinceMs: number;
  longTurnMs: number;
  /** When it was refused for the last time, and when its backoff is over (monotonic). */
  refusedMs: number;
  dueMs: number;
  /** The class it was parked with last. */
  parkedAs?: string;
  place: 'active' | 'deciding' | 'backoff' | 'parked' | 'gone';
}

/** Tasks that were refused alike. */
interface ParkedClass {
  /** Names of the filters that refused nodes; none when there were no nodes. */
  filters: Set<string>;
  tasks: Set<QueuedTask>;
}

/** Which class was refused, and the names of the filters that did it. */
export interface Refusal {
  key: string;
  filters: Iterable<string>;
}

export interface QueueOptions {
  clock: Pick<Clock, 'monotonicMs'>;
  sort: QueueSort['queueSort'];
  /** Could the event change the mind of one of these filters about the task? */
  hint: (event: ClusterEvent, task: SchedulingTask, filters: ReadonlySet<string>) => boolean;
  /** Whoever waits is decided again each time so long has passed, one of those refused alike; absent: nobody. */
  longWaitMs?: number;
}

const maxBackoffMs = 10_000;
const parkedForMs = 5 * 60_000;
/** Of a class, when there is hope; and for each that gets a place. */
const wokenAtFirst = 32;
const wokenByOne = 2;

export class SchedulingQueue {
  readonly #clock: QueueOptions['clock'];
  readonly #hint: QueueOptions['hint'];
  readonly #sort: QueueOptions['sort'];
  readonly #longWaitMs: number;
  readonly #tasks = new Map<string, QueuedTask>();
  /** Both heaps may hold tasks that have left for another place; they are dropped when they come up. */
  #active: Heap<QueuedTask>;
  readonly #backoff = new Heap<{ queued: QueuedTask; dueMs: number }>(
    (left, right) => left.dueMs - right.dueMs,
  );
  readonly #parked = new Map<string, ParkedClass>();
  /** Waiting members by job. */
  readonly #gangs = new Map<string, Set<QueuedTask>>();

  constructor({ clock, sort, hint, longWaitMs = Number.POSITIVE_INFINITY }: QueueOptions) {
    this.#longWaitMs = longWaitMs;
    this.#clock = clock;
    this.#hint = hint;
    this.#sort = sort;
    this.#active = this.#newHeap();
  }

  get nowMs(): number {
    return this.#clock.monotonicMs();
  }

  /** All waiting tasks, those being decided included. */
  get size(): number {
    return this.#tasks.size;
  }

  /** Those that wait, in no order that means anything. */
  *waiting(): Iterable<SchedulingTask> {
    for (const { task } of this.#tasks.values()) yield task;
  }

  placeOf(key: string): QueuedTask['place'] | undefined {
    return this.#tasks.get(key)?.place;
  }

  /** Undefined: that task does not wait here any more. */
  find(key: string, uid: string): QueuedTask | undefined {
    const queued = this.#tasks.get(key);
    return queued?.task.uid === uid ? queued : undefined;
  }

  /** How many wait in each place. */
  depths(): Record<QueuedTask['place'], number> {
    const depths = { active: 0, deciding: 0, backoff: 0, parked: 0, gone: 0 };
    for (const { place } of this.#tasks.values()) depths[place]++;
    return depths;
  }

  /** A new task, or one that may have changed; one that asks for the same and is the same to others stays where it is. */
  add(task: SchedulingTask): void {
    const known = this.#tasks.get(task.key);
    if (known?.task.uid === task.uid && areAlike(known.task, task)) return;
    this.remove(task.key);
    const queued: QueuedTask = {
      task,
      attempts: 0,
      sinceMs: this.#clock.monotonicMs(),
      longTurnMs: this.#clock.monotonicMs(),
      refusedMs: 0,
      dueMs: 0,
      place: 'active',
    };
    this.#tasks.set(task.key, queued);
    this.#toActive(queued);
    if (!task.gang || task.job === undefined) return;
    const members = this.#gangs.get(task.job) ?? new Set();
    this.#gangs.set(task.job, members.add(queued));
  }

  remove(key: string): void {
    const queued = this.#tasks.get(key);
    if (!queued) return;
    const isOnItsWay = queued.place === 'active' || queued.place === 'backoff';
    this.#unpark(queued);
    queued.place = 'gone';
    this.#tasks.delete(key);
    if (isOnItsWay) this.wakeAlike(queued);
    const { job = '' } = queued.task;
    const members = this.#gangs.get(job);
    members?.delete(queued);
    if (members?.size === 0) this.#gangs.delete(job);
  }

  /** The next tasks to decide on, at most `max`, in their order. Each must go on to `park`, `retry` or `remove`. */
  take(max: number): QueuedTask[] {
    const taken: QueuedTask[] = [];
    while (taken.length < max) {
      const queued = this.#active.pop();
      if (!queued) break;
      if (queued.place !== 'active') continue;
      queued.place = 'deciding';
      taken.push(queued);
    }
    return taken;
  }

  /**
   * All waiting members of a gang, wherever they wait, for one decision on all of them; in the queue's order.
   * The same holds of each as after `take`.
   */
  takeGang(job: string): QueuedTask[] {
    const members = [...(this.#gangs.get(job) ?? [])];
    for (const queued of members) {
      this.#unpark(queued);
      queued.place = 'deciding';
    }
    return members.sort((left, right) => this.#sort(left.task, right.task));
  }

  /**
   * No node would do, nor for others of its class. `alike`: found out by a decision on another of them, which is
   * no failed attempt of this one.
   */
  park(queued: QueuedTask, { key, filters }: Refusal, { alike = false } = {}): void {
    if (queued.place !== 'deciding') return;
    if (!alike) this.#countFailure(queued);
    queued.refusedMs = this.#clock.monotonicMs();
    // Those it was parked with before are no longer alike: what holds for one says nothing of the others.
    if (queued.parkedAs !== undefined && queued.parkedAs !== key)
      this.#wakeClass(queued.parkedAs, Number.POSITIVE_INFINITY);
    const parked = this.#parked.get(key) ?? { filters: new Set(), tasks: new Set() };
    this.#parked.set(key, parked);
    parked.tasks.add(queued);
    for (const filter of filters) parked.filters.add(filter);
    queued.parkedAs = key;
    queued.place = 'parked';
  }

  /** It was taken, and not decided on after all. */
  giveBack(queued: QueuedTask): void {
    if (queued.place === 'deciding') this.#toActive(queued);
  }

  /** What was decided came to nothing: try again after the backoff. */
  retry(queued: QueuedTask): void {
    if (queued.place === 'backoff' || queued.place === 'gone') return;
    this.#unpark(queued);
    this.#countFailure(queued);
    this.#toBackoff(queued);
  }

  /** Lets go of parked tasks that the event may help. Gives how many. */
  wake(event: ClusterEvent): number {
    let woken = 0;
    for (const [key, { filters, tasks }] of this.#parked) {
      const [first] = tasks;
      if (first && !this.#hint(event, first.task, filters)) continue;
      woken += this.#wakeClass(key, wokenAtFirst);
    }
    return woken;
  }

  /** The task got a place, or is being made one, or goes before its turn: others of its class may try as well. */
  wakeAlike({ parkedAs }: QueuedTask): void {
    if (parkedAs !== undefined) this.#wakeClass(parkedAs, wokenByOne);
  }

  /** At least so many that can go at once, as far as there are; those before them in backoff come along. */
  #wakeClass(key: string, count: number): number {
    const { tasks = new Set<QueuedTask>() } = this.#parked.get(key) ?? {};
    let [woken, ready] = [0, 0];
    for (const queued of tasks) {
      if (ready === count) break;
      this.#unpark(queued);
      this.#release(queued);
      woken++;
      if (queued.place === 'active') ready++;
    }
    return woken;
  }

  /** Its room is there: it need not wait any longer. Gives whether it waited. */
  activate(key: string): boolean {
    const queued = this.#tasks.get(key);
    if (queued?.place !== 'parked' && queued?.place !== 'backoff') return false;
    this.#unpark(queued);
    this.#toActive(queued);
    return true;
  }

  /** Moves what has waited long enough to active. */
  flush(): void {
    const nowMs = this.#clock.monotonicMs();
    for (let next = this.#backoff.peek(); next && next.dueMs <= nowMs; next = this.#backoff.peek()) {
      this.#backoff.pop();
      if (next.queued.place === 'backoff' && next.dueMs === next.queued.dueMs) this.#toActive(next.queued);
    }
    for (const { tasks } of this.#parked.values()) {
      this.#giveLongTurn(tasks);
      // In the order of their refusals.
      for (const queued of tasks) {
        if (queued.refusedMs + parkedForMs > nowMs) break;
        this.#unpark(queued);
        this.#toActive(queued);
      }
    }
  }

  /** Of those refused alike, one at a time. */
  #giveLongTurn(tasks: ReadonlySet<QueuedTask>): void {
    const [first] = tasks;
    if (!first || this.nowMs - first.longTurnMs < this.#longWaitMs) return;
    first.longTurnMs = this.nowMs;
    this.#unpark(first);
    this.#toActive(first);
  }

  hasWaitedLong({ sinceMs }: QueuedTask): boolean {
    return this.#clock.monotonicMs() - sinceMs >= this.#longWaitMs;
  }

  /** Milliseconds until there is something to `take`, as far as time alone decides; at most `maxMs`. */
  idleMs(maxMs: number): number {
    if (this.#active.size > 0) return 0;
    const next = this.#backoff.peek();
    return next ? Math.min(maxMs, Math.max(0, next.dueMs - this.#clock.monotonicMs())) : maxMs;
  }

  #countFailure(queued: QueuedTask): void {
    const backoffMs = Math.min(maxBackoffMs, 1000 * 2 ** queued.attempts++);
    queued.dueMs = this.#clock.monotonicMs() + backoffMs;
  }

  #release(queued: QueuedTask): void {
    if (queued.dueMs > this.#clock.monotonicMs()) this.#toBackoff(queued);
    else this.#toActive(queued);
  }

  #toActive(queued: QueuedTask): void {
    queued.place = 'active';
    this.#active.push(queued);
    // Who takes nothing, as a scheduler that does not lead, drops nothing either.
    if (this.#active.size <= 2 * this.#tasks.size + 1000) return;
    this.#active = this.#newHeap();
    for (const one of this.#tasks.values()) if (one.place === 'active') this.#active.push(one);
  }

  #newHeap(): Heap<QueuedTask> {
    return new Heap((left, right) => this.#sort(left.task, right.task));
  }

  #toBackoff(queued: QueuedTask): void {
    queued.place = 'backoff';
    this.#backoff.push({ queued, dueMs: queued.dueMs });
  }

  #unpark(queued: QueuedTask): void {
    if (queued.place !== 'parked' || queued.parkedAs === undefined) return;
    const parked = this.#parked.get(queued.parkedAs);
    parked?.tasks.delete(queued);
    if (parked?.tasks.size === 0) this.#parked.delete(queued.parkedAs);
  }
}

function areAlike(left: SchedulingTask, right: SchedulingTask): boolean {
  return left.signature === right.signature && left.identity.key === right.identity.key;
}
