/**
 * Delivers task status updates to schedulers: in order, one at a time per task, with retries until each is
 * acknowledged. Acknowledged terminal updates are recorded on the task. All other state is derived from the
 * task's status.
 */
import type { Task } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import type { Change } from '../../client/informer.ts';
import type { TaskStatus } from '../../client/mesos/messages.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { originOf } from '../tasks/origin.ts';
import { Acknowledgements, acknowledgedIn } from './acknowledged.ts';
import type { Cell } from './cell.ts';
import type { Session } from './session.ts';
import { hasEnded, lastReportsOf, reportsOf } from './task-reports.ts';

export interface UpdatesOptions {
  cell: Cell;
  client: Client;
  clock: Clock;
  logger: Logger;
  sessionOf: (framework: string) => Session | undefined;
}

/** The backoff for resending an update. It doubles up to ten minutes, as in Mesos. */
export const retry = { baseMs: 10_000, maxMs: 600_000 };

/** The unacknowledged status updates of one task. */
interface Story {
  waiting: TaskStatus[];
  /** The UUID of the last acknowledged update. */
  told?: string | undefined;
  /**
   * The monotonic time at which the first pending update is resent. `pauseMs` is the backoff that follows it.
   */
  dueMs: number;
  pauseMs: number;
}

export class Updates {
  readonly #options: UpdatesOptions;
  /** The update streams, by framework ID and then by Mesos task ID. */
  readonly #stories = new Map<string, Map<string, Story>>();

  readonly #notes: Acknowledgements;

  constructor(options: UpdatesOptions) {
    this.#options = options;
    this.#notes = new Acknowledgements(options);
  }

  taskChanged({ type, object }: Change<Task>): void {
    const framework = originOf(object)?.framework;
    if (framework === undefined) return;
    const known = acknowledgedIn(object);
    const reports = type === 'deleted' ? lastReportsOf(object, this.#isNodeGone(object)) : reportsOf(object);
    // A status without a UUID is not a state change, so no update is sent for it.
    for (const status of reports)
      if (status.uuid !== undefined && !known.has(status.task_id.value)) this.#add(framework, status);
    if (type !== 'deleted') return;
    this.#forgetTold(framework, object);
    this.#notes.forget(object);
  }

  /** Immediately resends the unacknowledged updates to a scheduler that has subscribed. */
  join(session: Session): void {
    for (const task of this.#options.cell.tasksOf(session.framework))
      this.taskChanged({ type: 'added', object: task });
    for (const story of this.#stories.get(session.id)?.values() ?? []) {
      story.pauseMs = retry.baseMs;
      this.#tell(session, story);
    }
  }

  /** Returns the latest unacknowledged status of a task. Used for tasks whose object was deleted. */
  untold(framework: string, taskId: string): TaskStatus | undefined {
    return this.#stories.get(framework)?.get(taskId)?.waiting.at(-1);
  }

  /** Whether any deleted task has unacknowledged updates. Such updates exist only in this master's memory. */
  get hasUntoldEnds(): boolean {
    const { cell } = this.#options;
    for (const [framework, stories] of this.#stories)
      for (const [taskId, { waiting }] of stories)
        if (waiting.length > 0 && !cell.task(framework, taskId)) return true;
    return false;
  }

  /** Discards the updates of a framework that was deleted. */
  forget(framework: string): void {
    this.#stories.delete(framework);
  }

  /** Resends the updates whose retry time has passed. */
  repeat(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [framework, stories] of this.#stories) {
      const session = this.#options.sessionOf(framework);
      if (!session) continue;
      for (const story of stories.values())
        if (story.waiting.length > 0 && story.dueMs <= nowMs) this.#tell(session, story);
    }
  }

  /**
   * Handles ACKNOWLEDGE. Ignores a UUID that is not pending: it was already acknowledged, or a previous
   * master sent it.
   */
  async acknowledge(session: Session, taskId: string, uuid: string): Promise<void> {
    const story = this.#stories.get(session.id)?.get(taskId);
    const [status] = story?.waiting ?? [];
    if (!story || status?.uuid !== uuid) return;
    story.waiting.shift();
    story.told = uuid;
    story.pauseMs = retry.baseMs;
    if (story.waiting.length > 0) this.#tell(session, story);
    else if (hasEnded(status)) await this.#note(session, taskId);
  }

  #add(framework: string, status: TaskStatus): void {
    const stories = this.#stories.get(framework) ?? new Map<string, Story>();
    this.#stories.set(framework, stories);
    const taskId = status.task_id.value;
    const story = stories.get(taskId) ?? { waiting: [], dueMs: 0, pauseMs: retry.baseMs };
    stories.set(taskId, story);
    if (status.uuid === (story.waiting.at(-1)?.uuid ?? story.told)) return;
    story.waiting.push(status);
    const session = this.#options.sessionOf(framework);
    if (session && story.waiting.length === 1) this.#tell(session, story);
  }

  #isNodeGone({ spec }: Task): boolean {
    return spec.nodeName !== undefined && !this.#options.cell.nodes.cache.get(spec.nodeName);
  }

  #forgetTold(framework: string, task: Task): void {
    const stories = this.#stories.get(framework);
    for (const { id } of originOf(task)?.tasks ?? [])
      if (stories?.get(id)?.waiting.length === 0) stories.delete(id);
  }

  #tell(session: Session, story: Story): void {
    const [status] = story.waiting;
    if (!status) return;
    session.send({ type: 'UPDATE', update: { status } });
    story.dueMs = this.#options.clock.monotonicMs() + story.pauseMs;
    story.pauseMs = Math.min(retry.maxMs, story.pauseMs * 2);
  }

  /** Records the acknowledgement on the task, so that no later master resends the update. */
  async #note(session: Session, taskId: string): Promise<void> {
    const task = this.#options.cell.task(session.id, taskId);
    if (task) await this.#notes.add({ task, taskId });
    else this.#stories.get(session.id)?.delete(taskId);
  }
}
