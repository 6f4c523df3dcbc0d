/**
 * Launches what a scheduler accepted its offers for: the tasks are made on their nodes, in the transaction that checks that
 * there is room (docs/design/0014). Whoever loses the race hears that the task was dropped.
 *
 * Invariant: a task that was made is bound or told to be dropped, whatever fails or dies in between; never both.
 */
import { whyBoundLater } from '../../api/kinds/reservations/late-binding.ts';
import { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, asApiError, hasReason } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client, Draft, ObjectKey } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { isSettled } from '../master/acknowledged.ts';
import { Batches } from '../master/batches.ts';
import type { Cell } from '../master/cell.ts';
import { droppedReason } from '../master/task-reports.ts';
import { trustedTask } from '../master/trusted-objects.ts';
import { originOf } from '../tasks/origin.ts';
import type { Launch } from './launches.ts';
import { QueuedTasks } from './queued-tasks.ts';
import { bindTasks, findTask, isCertain, objectKey } from './task-writes.ts';

export interface LauncherOptions {
  cell: Cell;
  client: Client;
  clock: Clock;
  logger: Logger;
  /** Nothing was made of it: who wanted it hears why. */
  onRefused: (launch: Launch, error: ApiError) => void;
  onBound: (task: Task) => void;
}

/**
 * So much at once leaves the API server room for others, the master's own lease included, and is enough for it to go on with
 * while this process is busy otherwise: reading what was launched, making offers.
 */
const limits = { inFlight: 4, size: 50 };

export class Launcher {
  readonly #options: LauncherOptions;
  readonly #tasks: QueuedTasks;
  /** Made, or perhaps made, and not known to be bound: by key, with who wanted them, unless that was another master. */
  readonly #open = new Map<string, Launch | undefined>();
  /** Calls for them have not ended yet: to bind them beside these would drop what was bound. */
  readonly #underWay = new Set<Launch>();
  /** Of these: who wanted what. */
  readonly #wanted = new Set<string>();

  readonly #batches = new Batches<Launch>({
    run: (launches) => this.#launchAll(launches),
    ...limits,
  });
  /** Told to be dropped, though a write that is still under way might make them: by key. */
  readonly #givenUp = new Set<string>();

  constructor(options: LauncherOptions) {
    this.#options = options;
    this.#tasks = new QueuedTasks(options);
  }

  /** Goes on with what the master before left: tasks that were made and not bound. */
  adopt(): void {
    for (const task of this.#options.cell.tasks.cache.list())
      if (originOf(task) && isUnbound(task)) this.#open.set(keyOf(task), undefined);
  }

  /** Whether it may still come to be, though nobody can see it yet. */
  isOpen(framework: string, taskId: string): boolean {
    if (this.#wanted.has(`${framework}/${taskId}`)) return true;
    for (const launch of this.#open.values())
      if (launch && wishesOf(launch).includes(`${framework}/${taskId}`)) return true;
    return false;
  }

  /** Resolves when each is bound, or was refused, or is left to `settle`. */
  async launch(launches: readonly Launch[]): Promise<void> {
    for (const launch of launches) {
      this.#underWay.add(launch);
      for (const wish of wishesOf(launch)) this.#wanted.add(wish);
    }
    // They are for one node, and two transactions that change what it has would be in each other's way.
    await this.#batches.add(...launches);
  }

  /** Finds out what became of those whose calls had no answer. */
  async settle(): Promise<void> {
    const { client, cell } = this.#options;
    const unbound: Task[] = [];
    for (const [key, launch] of [...this.#open]) {
      if (launch && this.#underWay.has(launch)) continue;
      const found = await findTask(client, key);
      const task = found && trustedTask(found, cell.namespace);
      if (task && isUnbound(task)) {
        unbound.push(task);
        continue;
      }
      this.#open.delete(key);
      if (task) cell.wrote(task);
      else if (launch) {
        this.#givenUp.add(key);
        this.#options.onRefused(launch, new ApiError('Timeout', 'the task could not be made'));
      }
    }
    await this.#bind(unbound);
    for (const key of this.#givenUp) {
      const late = cell.tasks.cache.get(key);
      if (late && isUnbound(late)) await this.#drop(late, 'it was made too late');
    }
  }

  async #launchAll(launches: readonly Launch[]): Promise<void> {
    try {
      const made = await this.#make(launches);
      for (const task of made) if (task.spec.nodeName !== undefined) this.#settled(task);
      await this.#bind(made.filter(({ spec }) => spec.nodeName === undefined));
    } catch (error) {
      this.#options.logger.error({ err: error }, 'launching tasks failed');
    } finally {
      for (const launch of launches) {
        this.#underWay.delete(launch);
        for (const wish of wishesOf(launch)) this.#wanted.delete(wish);
      }
    }
  }

  async #make(launches: readonly Launch[]): Promise<Task[]> {
    const { cell, onRefused } = this.#options;
    await Promise.all(launches.map((launch) => this.#makeWay(launch)));
    const results = await this.#createAll(launches.map(({ draft }) => draft));
    return launches.flatMap((launch, at) => {
      const result = results[at]!;
      if (result instanceof ApiError && isCertain(result)) {
        onRefused(launch, result);
        return [];
      }
      const key = keyOfDraft(launch);
      this.#open.set(key, launch);
      if (result instanceof ApiError) return [];
      this.#givenUp.delete(key);
      cell.wrote(result);
      return [result];
    });
  }

  /** On their nodes, in one write each; those that cannot be there so are bound, or dropped, in a second one. */
  async #createAll(drafts: readonly Draft<Task>[]): Promise<(Task | ApiError)[]> {
    const results = await this.#tasks.createAll(
      drafts.map((draft) => untracked(whyBoundLater(draft as Task) === undefined ? onItsNode(draft) : draft)),
    );
    const isRefused = results.map((result) => result instanceof ApiError && result.reason === 'Conflict');
    const refused = drafts.filter((_draft, at) => isRefused[at]);
    if (refused.length === 0) return results;
    const made = (await this.#tasks.createAll(refused)).values();
    return results.map((result, at) => (isRefused[at] ? made.next().value! : result));
  }

  /** An id may be used again once everybody knows that the task before has ended. */
  async #makeWay(launch: Launch): Promise<void> {
    const key = keyOfDraft(launch);
    const before = this.#options.cell.tasks.cache.get(key);
    if (!before || originOf(before)?.framework !== launch.framework || !isSettled(before)) return;
    const preconditions = { uid: before.metadata.uid };
    try {
      await this.#options.client.delete(Task, objectKey(key), { gracePeriodSeconds: 0, preconditions });
    } catch (error) {
      this.#options.logger.debug({ err: error, task: key }, 'an earlier task of this id is in the way');
    }
  }

  async #bind(tasks: readonly Task[]): Promise<void> {
    if (tasks.length === 0) return;
    const results = await bindTasks(this.#options.client, tasks);
    await Promise.all(
      tasks.map(async (task, at) => {
        const error = results[at];
        if (error === undefined) this.#bound(task);
        else if (isCertain(asApiError(error))) await this.#drop(task, error.message);
      }),
    );
  }

  #bound(task: Task): void {
    const bound = onItsNode(task);
    this.#options.cell.wrote(bound);
    this.#settled(bound);
  }

  #settled(bound: Task): void {
    this.#open.delete(keyOf(bound));
    this.#options.onBound(bound);
  }

  /** It stays as one that has failed until its scheduler knows. */
  async #drop(task: Task, message: string): Promise<void> {
    const { client, cell, logger } = this.#options;
    const status = { phase: 'Failed', reason: droppedReason, message };
    // Only as it was when it could not be bound: a bind without an answer may have been good.
    const { uid, resourceVersion } = task.metadata;
    const body = { metadata: { uid, resourceVersion }, status };
    try {
      const key = objectKey(keyOf(task));
      cell.wrote(await client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' }));
      this.#open.delete(keyOf(task));
    } catch (error) {
      if (hasReason(error, 'NotFound')) this.#open.delete(keyOf(task));
      logger.warn({ err: error, task: keyOf(task) }, 'a task that cannot be bound was not dropped yet');
    }
  }
}

function isUnbound({ metadata, spec, status }: Task): boolean {
  return spec.nodeName === undefined && !isTerminal(status.phase) && metadata.deletionTimestamp === undefined;
}

/** As it is when it is bound to the node whose offer was accepted for it. */
function onItsNode<T extends Draft<Task>>(task: T): T {
  return { ...task, spec: { ...task.spec, nodeName: originOf(task)?.agent ?? '' } };
}

/** Who owns which of its fields would be half of the object, and nobody applies tasks of frameworks. */
function untracked(draft: Draft<Task>): Draft<Task> {
  return { ...draft, metadata: { ...draft.metadata, managedFields: [{}] } };
}

function wishesOf({ framework, infos }: Launch): string[] {
  return infos.map(({ task_id }) => `${framework}/${task_id.value}`);
}

function keyOfDraft({ draft }: Launch): string {
  return keyOf({ metadata: draft.metadata as ObjectKey });
}
