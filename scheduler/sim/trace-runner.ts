/**
 * Runs the tasks of a trace through the scheduler core: they arrive, wait, run for their duration and finish.
 * A preempted task terminates immediately, is requeued and starts its work over. The caller advances the
 * time.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { Clock } from '../../lib/clock.ts';
import { type SchedulingTask, schedulingTask } from '../core/snapshot/scheduling-task.ts';
import { Heap } from '../heap.ts';
import { unbound } from '../placed-task.ts';
import { SchedulerCore, type SchedulerCoreOptions } from '../scheduler-core.ts';
import type { SimTask } from './trace.ts';

/** The history of one simulated task. Times are in seconds of trace time. */
export interface TaskHistory {
  arrival: number;
  /**
   * The time of the task's last placement. Undefined if it was never placed, or was evicted and not placed
   * again.
   */
  placedAt: number | undefined;
  endedAt: number | undefined;
  /** The periods during which the task ran before being evicted. This work was lost. */
  displaced: { from: number; until: number }[];
  asked: SimTask;
}

interface Running {
  history: TaskHistory;
  task: SchedulingTask;
  node: string;
  endsAt: number;
}

/** Callbacks for the lifecycle events of simulated tasks. */
export interface TraceListener {
  onArrival?(task: SchedulingTask): void;
  /** Called when a task starts. `bound` is the Task as the API server would store it after binding. */
  onStart?(task: SchedulingTask, bound: Task): void;
  onEnd?(task: SchedulingTask, node: string): void;
}

/** The maximum number of tasks per scheduling batch, as in the real scheduler. */
const maxBatch = 500;

/** A clock that is advanced by the events of the trace. It supports no timers. */
class TraceClock implements Clock {
  seconds = 0;

  now(): number {
    return Math.round(this.seconds * 1000);
  }

  monotonicMs(): number {
    return this.now();
  }

  after(): never {
    throw new ApiError('InternalError', 'the simulation clock does not support timers');
  }
}

export class TraceRunner {
  readonly core: SchedulerCore;
  readonly histories = new Map<string, TaskHistory>();
  readonly #clock = new TraceClock();
  readonly #trace: readonly SimTask[];
  readonly #listener: TraceListener;
  /** The running tasks, by UID. */
  readonly #running = new Map<string, Running>();
  readonly #ends = new Heap<Running>((left, right) => left.endsAt - right.endsAt);
  #next = 0;

  constructor(
    trace: readonly SimTask[],
    options: Omit<SchedulerCoreOptions, 'clock'>,
    listener: TraceListener = {},
  ) {
    this.#trace = trace;
    this.#listener = listener;
    this.core = new SchedulerCore({ ...options, clock: this.#clock });
    this.#clock.seconds = trace[0]?.arrival ?? 0;
  }

  get seconds(): number {
    return this.#clock.seconds;
  }

  /** Returns the time of the next arrival, completion or backoff expiry, or infinity if there is none. */
  nextEventTime(): number {
    return Math.min(
      this.#trace[this.#next]?.arrival ?? Number.POSITIVE_INFINITY,
      this.#ends.peek()?.endsAt ?? Number.POSITIVE_INFINITY,
      (this.#clock.now() + Math.ceil(this.core.idleMs(Number.POSITIVE_INFINITY))) / 1000,
    );
  }

  /**
   * Advances the simulated clock to `seconds`. Processes the task completions and arrivals up to that time,
   * and then runs the scheduler.
   */
  passTo(seconds: number): void {
    this.#clock.seconds = seconds;
    this.#endTasks();
    this.#admitTasks();
    this.decide();
  }

  #endTasks(): void {
    for (let first = this.#ends.peek(); first && first.endsAt <= this.seconds; first = this.#ends.peek()) {
      this.#ends.pop();
      if (this.#running.get(first.task.uid) !== first) continue;
      first.history.endedAt = first.endsAt;
      this.#leave(first);
    }
  }

  #leave({ task, node, history }: Running): void {
    this.#running.delete(task.uid);
    this.#listener.onEnd?.(task, node);
    this.core.remove(history.asked.task);
  }

  #admitTasks(): void {
    for (
      let one = this.#trace[this.#next];
      one && one.arrival <= this.seconds;
      one = this.#trace[++this.#next]
    ) {
      if (isTerminal(one.task.status.phase)) continue;
      const task = schedulingTask(one.task);
      const history: TaskHistory = {
        arrival: one.arrival,
        placedAt: undefined,
        endedAt: undefined,
        displaced: [],
        asked: one,
      };
      this.histories.set(task.uid, history);
      this.#listener.onArrival?.(task);
      this.core.set(one.task);
      if (one.task.spec.nodeName !== undefined) this.#begin(task, history, one.task);
    }
  }

  decide(): void {
    for (;;) {
      const { placed, refused, displacements, failed } = this.core.decide(maxBatch);
      const [broken] = failed;
      if (broken) throw broken.error;
      for (const { queued, node, lent } of placed) {
        const history = this.histories.get(queued.task.uid)!;
        const bound = this.#started(history.asked.task, { nodeName: node, ...(lent ? { lent } : {}) });
        this.core.set(bound);
        this.#begin(queued.task, history, bound);
      }
      for (const { preemption } of displacements)
        for (const { uid } of preemption.victims) this.displace(uid);
      if (placed.length + refused.length === 0) return;
    }
  }

  /**
   * Returns a copy of the task that is bound to a node and running. The copy gets a start time, because the
   * choice of preemption victims depends on how long each task has run.
   */
  #started({ spec, ...task }: Task, place: Pick<Task['spec'], 'nodeName' | 'lent'>): Task {
    const startTime = timestamp(this.#clock.now());
    return { ...task, spec: { ...spec, ...place }, status: { phase: 'Running', startTime } };
  }

  /** Evicts a running task and puts it back in the queue. */
  displace(uid: string): void {
    const victim = this.#running.get(uid);
    if (!victim) return;
    const { history } = victim;
    history.displaced.push({ from: history.placedAt ?? 0, until: this.seconds });
    history.placedAt = undefined;
    this.#leave(victim);
    this.core.set(unbound(history.asked.task));
  }

  #begin(task: SchedulingTask, history: TaskHistory, bound: Task): void {
    history.placedAt = this.seconds;
    this.#listener.onStart?.(task, bound);
    const { duration = Number.POSITIVE_INFINITY } = history.asked;
    const { nodeName: node = '' } = bound.spec;
    const running = { history, task, node, endsAt: this.seconds + duration };
    this.#running.set(task.uid, running);
    if (duration !== Number.POSITIVE_INFINITY) this.#ends.push(running);
  }
}
