/**
 * Garbage-collects the tasks of Mesos frameworks. It deletes a task in two cases:
 * - The framework has been told that the task ended, but the task has not stopped on its node. For example,
 *   the task was reported as lost.
 * - The task has terminated, and the framework has acknowledged its final status update. Each framework's
 *   most recent such tasks are retained, so that their logs stay readable.
 */
import { Task } from '../../api/kinds/resources.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { keyOf, splitKey } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Change } from '../../client/informer.ts';
import { originOf } from '../tasks/origin.ts';
import { needsTermination } from '../tasks/task-statuses.ts';
import { isSettled } from './acknowledged.ts';

export interface TerminatedTaskCleanupOptions {
  client: Client;
  /** The number of terminated tasks to retain per framework. Defaults to 100. */
  kept?: number;
}

export class TerminatedTaskCleanup {
  readonly #options: TerminatedTaskCleanupOptions;
  /** The tasks to delete. Maps each task's `namespace/name` to its UID. */
  readonly #toDelete = new Map<string, string>();
  /**
   * The terminated tasks whose Mesos framework has acknowledged their final status update, keyed by
   * framework. Each inner map goes from a task's `namespace/name` to its UID, oldest task first.
   */
  readonly #settled = new Map<string, Map<string, string>>();

  constructor(options: TerminatedTaskCleanupOptions) {
    this.#options = options;
  }

  taskChanged({ type, object }: Change<Task>): void {
    const framework = originOf(object)?.framework;
    if (framework === undefined) return;
    const [key, { uid = '', deletionTimestamp }] = [keyOf(object), object.metadata];
    if (type === 'deleted') {
      this.#toDelete.delete(key);
      this.#settled.get(framework)?.delete(key);
    } else if (deletionTimestamp === undefined && needsTermination(object)) this.#toDelete.set(key, uid);
    else if (isSettled(object)) this.#keep(framework, key, uid);
  }

  async clear(): Promise<void> {
    for (const [key, uid] of this.#toDelete) {
      const { namespace, name } = splitKey(key);
      await this.#options.client
        .delete(Task, { namespace, name }, { preconditions: { uid } })
        .catch(undefinedIf('NotFound', 'Conflict'));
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
