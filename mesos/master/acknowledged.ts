/** Of which of Mesos' tasks in a task it is acknowledged that they have ended: the only thing that does not follow from its state. */
import { type Resource, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, Write } from '../../client/client.ts';
import type { Logger } from '../../lib/logger.ts';
import { originOf } from '../tasks/origin.ts';
import { Batches } from './batches.ts';

export const acknowledgedAnnotation = 'gantry.dev/mesos-acknowledged';

export function acknowledgedIn({ metadata }: Task): ReadonlySet<string> {
  const text = metadata.annotations?.[acknowledgedAnnotation];
  return new Set(text === undefined ? [] : (JSON.parse(text) as string[]));
}

/** Whether nobody waits to hear of it: its ids may be used again. */
export function isSettled(task: Task): boolean {
  const known = acknowledgedIn(task);
  return isTerminal(task.status.phase) && (originOf(task)?.tasks ?? []).every(({ id }) => known.has(id));
}

interface Note {
  task: Task;
  taskId: string;
}

/** Writes them down. One that is lost is asked for again by the next master. */
export class Acknowledgements {
  readonly #client: Client;
  readonly #logger: Logger;
  /** By the uid of the task: what may not have been seen yet. */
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
      // One of them is gone, perhaps; the others count all the same.
      const alone = await Promise.allSettled(writes.map((write) => this.#client.transact([write])));
      const failed = alone.filter(({ status }) => status === 'rejected').length;
      this.#logger.info({ failed, of: writes.length }, 'acknowledgements not written');
    }
  }

  #setOf(task: Task): Set<string> {
    const uid = task.metadata.uid ?? '';
    const known = this.#written.get(uid) ?? new Set(acknowledgedIn(task));
    this.#written.set(uid, known);
    return known;
  }

  #writeOf(task: Task): Write {
    const { namespace, name, uid } = task.metadata;
    const annotations = { [acknowledgedAnnotation]: JSON.stringify([...this.#setOf(task)]) };
    const body = { metadata: { uid, annotations } };
    const resource = Task as unknown as Resource<KubeObject>;
    return { verb: 'patch', resource, key: { namespace, name }, patch: { type: 'merge', body } };
  }
}
