/**
 * The annotation that records which terminal status updates the framework's scheduler has acknowledged. Its
 * value is a list of Mesos task IDs. The rest of the update delivery state can be derived from the task's
 * status, but acknowledgements cannot, so they must be stored.
 */
import { type Resource, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, Write } from '../../client/client.ts';
import type { Logger } from '../../lib/logger.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { originOf } from '../tasks/origin.ts';
import { Batches } from './batches.ts';

/** Annotation on Task, set by the Mesos master. The Mesos task IDs whose terminal updates were acknowledged. */
export const acknowledgedAnnotation = 'gantry.dev/mesos-acknowledged';

export function acknowledgedIn({ metadata }: Task): ReadonlySet<string> {
  const text = metadata.annotations?.[acknowledgedAnnotation];
  return new Set(text === undefined ? [] : (JSON.parse(text) as string[]));
}

/**
 * Returns whether the task has terminated and its framework has acknowledged every terminal status update. If
 * so, the framework may reuse the Mesos task IDs that this task used.
 */
export function isSettled(task: Task): boolean {
  const known = acknowledgedIn(task);
  return isTerminal(task.status.phase) && (originOf(task)?.tasks ?? []).every(({ id }) => known.has(id));
}

interface Note {
  task: Task;
  taskId: string;
}

/**
 * Records which terminal status updates a Mesos framework has acknowledged. The record is an annotation on
 * each task. If writing the annotation fails, the next Mesos master to become leader sends the status update
 * again.
 */
export class Acknowledgements {
  readonly #client: Client;
  readonly #logger: Logger;
  /**
   * The Mesos task IDs whose status updates have been acknowledged, keyed by the UID of the Task object. This
   * includes acknowledgements that the cached Task may not show yet.
   */
  readonly #written = new Map<string, Set<string>>();
  readonly #batches = new Batches<Note>({ run: (notes) => this.#write(notes), inFlight: 2, size: 50 });

  constructor({ client, logger }: { client: Client; logger: Logger }) {
    this.#client = client;
    this.#logger = logger;
  }

  add(note: Note): Promise<void> {
    return this.#batches.add(note);
  }

  forget({ metadata }: Task): void {
    this.#written.delete(metadata.uid ?? '');
  }

  async #write(notes: readonly Note[]): Promise<void> {
    const tasks = new Map(notes.map(({ task }) => [task.metadata.uid ?? '', task]));
    for (const { task, taskId } of notes) this.#setOf(task).add(taskId);
    const writes = [...tasks.values()].map((task) => this.#writeOf(task));
    try {
      await this.#client.transact(writes);
    } catch {
      // The transaction may have failed because one task was deleted. Write each task's acknowledgement
      // separately, so that the other acknowledgements are still recorded.
      const alone = await Promise.allSettled(writes.map((write) => this.#client.transact([write])));
      const failed = alone.filter(({ status }) => status === 'rejected').length;
      this.#logger.info(
        { failed, of: writes.length },
        'failed to record in some tasks that their Mesos framework has acknowledged their status updates',
      );
    }
  }

  #setOf(task: Task): Set<string> {
    const uid = task.metadata.uid ?? '';
    return getOrCreate(this.#written, uid, () => new Set(acknowledgedIn(task)));
  }

  #writeOf(task: Task): Write {
    const { namespace, name, uid } = task.metadata;
    const annotations = { [acknowledgedAnnotation]: JSON.stringify([...this.#setOf(task)]) };
    const body = { metadata: { uid, annotations } };
    const resource: Resource<KubeObject> = Task;
    return { verb: 'patch', resource, key: { namespace, name }, patch: { type: 'merge', body } };
  }
}
