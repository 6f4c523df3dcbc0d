/**
 * Functions that create Task objects and bind them to nodes through the API server. Each function handles
 * several tasks at once, and returns a separate result for each task.
 */

import type { Resource } from '../../api/kinds/resources.ts';
import { Task } from '../../api/kinds/resources.ts';
import { type ApiError, asApiError, reasons, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type KubeObject, keyOf, splitKey } from '../../api/meta/object-meta.ts';
import type { BindResult, Client, Draft, ObjectKey } from '../../client/client.ts';
import { originOf } from '../tasks/origin.ts';

/** Creates the tasks in one transaction. If the transaction is rejected, retries each task separately. */
export async function createTasks(
  client: Client,
  drafts: readonly Draft<Task>[],
): Promise<(Task | ApiError)[]> {
  if (drafts.length === 0) return [];
  if (drafts.length > 1) {
    try {
      const resource: Resource<KubeObject> = Task;
      return (await client.transact(
        drafts.map((draft) => ({ verb: 'create', resource, draft: draft as Draft<KubeObject> })),
      )) as Task[];
    } catch (error) {
      const failure = asApiError(error);
      if (!isDefiniteFailure(failure)) return drafts.map(() => failure);
    }
  }
  return Promise.all(drafts.map((draft) => client.create(Task, draft).catch(asApiError)));
}

/** Binds each task to the node of its accepted offer. */
export async function bindTasks(client: Client, tasks: readonly Task[]): Promise<BindResult[]> {
  const binds = tasks.map((task) => ({
    ...objectKey(keyOf(task)),
    uid: task.metadata.uid ?? '',
    node: originOf(task)?.agent ?? '',
  }));
  try {
    return await client.commit({ mode: 'Incremental', binds });
  } catch (error) {
    const failure = asApiError(error);
    return tasks.map(() => failure);
  }
}

export async function findTask(client: Client, key: string): Promise<Task | undefined> {
  return client.get(Task, objectKey(key)).catch(undefinedIfNotFound);
}

/**
 * Returns whether the error proves that an API write did not take effect. After any other error, the write
 * may have taken effect, or may still take effect later.
 */
export function isDefiniteFailure({ reason }: ApiError): boolean {
  return reason === 'Conflict' || !reasons[reason].retryable;
}

export function objectKey(key: string): ObjectKey & { namespace: string } {
  const { namespace = '', name } = splitKey(key);
  return { namespace, name };
}
