/**
 * Tells schedulers what becomes of their tasks: in order, one at a time for each task, again and again until it is
 * acknowledged. What has ended and is acknowledged is noted on the task; everything else follows from its state.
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

/** Pause before an update is sent again: doubles up to ten minutes, as with Mesos. */
export const retry = { baseMs: 10_000, maxMs: 600_000 };

/** What one task has to tell. */
interface Story {
  waiting: TaskStatus[];
  /** Of what was acknowledged last. */
  told?: string | undefined;
  /** When the first that waits is sent again (monotonic), and the pause after that. */
  dueMs: number;
  pauseMs: number;
}

export class Updates {
  readonly #options: UpdatesOptions;
  /** By framework, then by the id that it gave the task. */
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
    // What has no uuid is no news.
    for (const status of reports)
      if (status.uuid !== undefined && !known.has(status.task_id.value)) this.#add(framework, status);
    if (type !== 'deleted') return;
    this.#forgetTold(framework, object);
    this.#notes.forget(object);
  }

  /** A scheduler that listens hears at once what it has not acknowledged. */
  join(session: Session): void {
    for (const task of this.#options.cell.tasksOf(session.framework))
      this.taskChanged({ type: 'added', object: task });
    for (const story of this.#stories.get(session.id)?.values() ?? []) {
      story.pauseMs = retry.baseMs;
      this.#tell(session, story);
    }
  }

  /** Of a task whose object is gone: what its scheduler has not acknowledged yet. */
  untold(framework: string, taskId: string): TaskStatus | undefined {
    return this.#stories.get(framework)?.get(taskId)?.waiting.at(-1);
  }

  /** Whether there are such tasks: nothing else remembers them. */
  get hasUntoldEnds(): boolean {
    const { cell } = this.#options;
    for (const [framework, stories] of this.#stories)
      for (const [taskId, { waiting }] of stories)
        if (waiting.length > 0 && !cell.task(framework, taskId)) return true;
    return false;
  }

  /** The framework is gone for good. */
  forget(framework: string): void {
    this.#stories.delete(framework);
  }

  /** Sends again what is due. */
  repeat(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [framework, stories] of this.#stories) {
      const session = this.#options.sessionOf(framework);
      if (!session) continue;
      for (const story of stories.values())
        if (story.waiting.length > 0 && story.dueMs <= nowMs) this.#tell(session, story);
    }
  }

  /** What is not waiting to be acknowledged is passed over: it was already, or a newer master has never sent it. */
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

  /** So that no master tells of it again. */
  async #note(session: Session, taskId: string): Promise<void> {
    const task = this.#options.cell.task(session.id, taskId);
    if (task) await this.#notes.add({ task, taskId });
    else this.#stories.get(session.id)?.delete(taskId);
  }
}
