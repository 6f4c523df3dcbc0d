/**
 * Clears up after the tasks of frameworks: ends those of which their scheduler has heard the end already, and removes all but
 * the latest of those that everybody knows to be over. Until then there are logs to read.
 */
import { Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { keyOf, splitKey } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Change } from '../../client/informer.ts';
import { originOf } from '../tasks/origin.ts';
import { isToEnd } from '../tasks/task-statuses.ts';
import { isSettled } from './acknowledged.ts';

export interface EndedTasksOptions {
  client: Client;
  /** For each framework. */
  kept?: number;
}

export class EndedTasks {
  readonly #options: EndedTasksOptions;
  /** With their uids, by key. */
  readonly #toDelete = new Map<string, string>();
  /** By framework: keys and uids, in the order in which they were settled. */
  readonly #settled = new Map<string, Map<string, string>>();

  constructor(options: EndedTasksOptions) {
    this.#options = options;
  }

  taskChanged({ type, object }: Change<Task>): void {
    const framework = originOf(object)?.framework;
    if (framework === undefined) return;
    const [key, { uid = '', deletionTimestamp }] = [keyOf(object), object.metadata];
    if (type === 'deleted') {
      this.#toDelete.delete(key);
      this.#settled.get(framework)?.delete(key);
    } else if (deletionTimestamp === undefined && isToEnd(object)) this.#toDelete.set(key, uid);
    else if (isSettled(object)) this.#keep(framework, key, uid);
  }

  async clear(): Promise<void> {
    for (const [key, uid] of this.#toDelete) {
      try {
        const { namespace, name } = splitKey(key);
        await this.#options.client.delete(Task, { namespace, name }, { preconditions: { uid } });
      } catch (error) {
        if (!hasReason(error, 'NotFound', 'Conflict')) throw error;
      }
      this.#toDelete.delete(key);
    }
  }

  #keep(framework: string, key: string, uid: string): void {
    const { kept = 100 } = this.#options;
    const settled = this.#settled.get(framework) ?? new Map<string, string>();
    this.#settled.set(framework, settled.set(key, uid));
    const [oldest] = settled;
    if (!oldest || settled.size <= kept) return;
    settled.delete(oldest[0]);
    this.#toDelete.set(...oldest);
  }
}
