/**
 * The scheduler without its process: what happens in the cluster goes in, decisions come out.
 *
 *   set, remove ──▶ cluster state, queue ──decide──▶ Batch ──▶ bound | bindFailed | evictionFailed
 *
 * Invariant: the same calls at the same times give the same decisions (recording.ts).
 */
import { PriorityClass, Task } from '../api/kinds/resources.ts';
import { isTerminal } from '../api/kinds/tasks/task-phase.ts';
import { type KubeObject, keyOf } from '../api/meta/object-meta.ts';
import type { Clock } from '../lib/clock.ts';
import type { Batch } from './batch.ts';
import { observe } from './cell-objects.ts';
import { ClusterState } from './cluster-state.ts';
import { byName, type NodeOrder } from './core/cell/node-order.ts';
import { type SchedulingTask, schedulingTask } from './core/cell/scheduling-task.ts';
import { givesHope, givesVictims } from './core/hints.ts';
import { lentForm } from './core/lent-form.ts';
import { Profile } from './core/profile.ts';
import { Decider } from './decider.ts';
import { SchedulingQueue } from './queue.ts';

export interface SchedulerCoreOptions {
  clock: Pick<Clock, 'monotonicMs'>;
  profile?: Profile;
  order?: NodeOrder;
  /** Tasks with another `spec.schedulerName` are placed by somebody else; absent: all are placed here. */
  name?: string;
  /** False: no task displaces others. */
  preempts?: boolean;
  /** Tasks are moved to other nodes for one that has waited so long; absent: never. */
  movesAfterMs?: number;
  /** False: what production reserves and does not use is lent to nobody. */
  lends?: boolean;
  /** There may be something to decide that there was not before. */
  onWork?: () => void;
}

/** A task of a batch, as the outcome of its decision is told. */
export interface TaskReference {
  key: string;
  uid: string;
}

export class SchedulerCore {
  readonly state: ClusterState;
  readonly queue: SchedulingQueue;
  readonly #decider: Decider;
  readonly #profile: Profile;
  readonly #name: string | undefined;
  readonly #onWork: () => void;
  /** Priority classes whose tasks displace nobody. */
  readonly #patient = new Set<string>();

  constructor(options: SchedulerCoreOptions) {
    const {
      clock,
      profile = new Profile(),
      order = byName,
      name,
      preempts = true,
      movesAfterMs,
      lends = true,
      onWork = () => {},
    } = options;
    this.#profile = profile;
    this.#name = name;
    this.#onWork = onWork;
    this.state = new ClusterState(
      (event) => {
        if (this.queue.wake(event) > 0) onWork();
      },
      (key) => {
        if (this.queue.activate(key)) onWork();
      },
      order,
    );
    const mayPreempt = ({ priorityClassName = '', isPatient }: SchedulingTask): boolean =>
      preempts && !isPatient && !this.#patient.has(priorityClassName);
    this.queue = new SchedulingQueue({
      clock,
      sort: profile.queueSort,
      ...(movesAfterMs === undefined ? {} : { longWaitMs: movesAfterMs }),
      hint: (event, task, refusedBy) => {
        const { snapshot } = this.state;
        const question = { event, task, refusedBy };
        if (givesHope(profile, snapshot, question)) return true;
        const guest = lends ? lentForm(task, snapshot) : undefined;
        if (guest && givesHope(profile, snapshot, { ...question, task: guest })) return true;
        return mayPreempt(task) && givesVictims(profile, this.state, question);
      },
    });
    this.#decider = new Decider({ profile, state: this.state, queue: this.queue, mayPreempt, lends });
  }

  /** Rolling hash of all decisions so far. */
  get decisionHash(): string {
    return this.#decider.hash.toString();
  }

  /** Takes over an object as the API server has it. */
  set(object: KubeObject): void {
    if (object.kind === Task.kind) this.#setTask(object as Task);
    else if (object.kind === PriorityClass.kind) this.#setPriorityClass(object as PriorityClass);
    else observe(this.state, object);
  }

  remove(object: KubeObject): void {
    if (object.kind === Task.kind) {
      this.#dequeue(object);
      this.state.removeTask(object.metadata.uid ?? '');
    } else if (object.kind === PriorityClass.kind) this.#patient.delete(object.metadata.name);
    else observe(this.state, object, true);
  }

  #setTask(task: Task): void {
    const isWaiting = task.metadata.deletionTimestamp === undefined && !isTerminal(task.status.phase);
    if (task.spec.nodeName !== undefined) {
      this.#dequeue(task);
      this.state.setTask(task);
    } else if (!isWaiting) this.#dequeue(task);
    else if (this.#name !== undefined && task.spec.schedulerName !== this.#name) this.#setForeign(task);
    else if (!this.state.isAssumed(task.metadata.uid ?? '')) {
      // It may have been bound until the store was restored.
      this.state.removeTask(task.metadata.uid ?? '');
      this.queue.add(this.#profile.sign(schedulingTask(task)));
      this.#onWork();
    }
  }

  /** What another scheduler has cleared for its task is left to that. */
  #setForeign(task: Task): void {
    const { nominatedNodeName: node } = task.status;
    if (this.state.rooms.get(task.metadata.uid ?? '')?.node === node) return;
    this.#dequeue(task);
    if (node !== undefined) this.state.keepRoom({ node, task: schedulingTask(task), awaited: [] });
  }

  #dequeue(task: KubeObject): void {
    this.queue.remove(keyOf(task));
    this.state.dropRoom(task.metadata.uid ?? '');
  }

  #setPriorityClass({ metadata, preemptionPolicy }: PriorityClass): void {
    if (preemptionPolicy === 'Never') this.#patient.add(metadata.name);
    else this.#patient.delete(metadata.name);
  }

  /** What time it is, in milliseconds since the epoch: room is kept by the deadlines of tasks from then on. */
  setTime(nowMs: number): void {
    this.state.rooms.nowMs = nowMs;
  }

  /** On at most `max` tasks: those whose turn it is. What was placed counts from now on, until it is told otherwise. */
  decide(max: number): Batch {
    this.queue.flush();
    return this.#decider.decideBatch(max);
  }

  /** Milliseconds until there is something to decide, as far as time alone tells; at most `maxMs`. */
  idleMs(maxMs: number): number {
    return this.queue.idleMs(maxMs);
  }

  bound({ key, uid }: TaskReference): void {
    if (this.queue.find(key, uid)) this.queue.remove(key);
  }

  /** `isGone`: there is no such task any more; others are tried again. */
  bindFailed({ key, uid }: TaskReference, isGone: boolean): void {
    this.state.forget(uid);
    const queued = this.queue.find(key, uid);
    if (queued && isGone) this.queue.remove(key);
    else if (queued) this.queue.retry(queued);
  }

  /** The victims, by uid, keep running, so the task needs another node. */
  evictionFailed({ key, uid }: TaskReference, victims: readonly string[]): void {
    this.state.dropRoom(uid);
    for (const victim of victims) this.state.setEnding(victim, false);
    const queued = this.queue.find(key, uid);
    if (queued) this.queue.retry(queued);
  }

  /** A plugin of the profile has no say any more, so the tasks that it refused are tried again. */
  pluginOff(): void {
    this.state.voidAnswers();
    this.queue.wake({ type: 'NodeChanged', slot: 0, changes: new Set() });
  }
}
