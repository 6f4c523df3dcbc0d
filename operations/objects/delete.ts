/** Deletes one object, without waiting for the deletion to finish. */
import { Job, Workflow } from '../../api/kinds/resources.ts';
import { jobOwnerKinds, scheduleKinds } from '../../api/kinds/resources-by-trait.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { Client, DeleteParameters } from '../../client/client.ts';
import type { Located } from './object-source.ts';

export interface DeleteRequest extends Pick<DeleteParameters, 'propagationPolicy' | 'gracePeriodSeconds'> {
  /**
   * The dry-run mode. With `client`, the operation only checks that the object exists. With `server`, the API
   * server also validates the delete request.
   */
  dryRun?: 'none' | 'client' | 'server';
  /**
   * Whether the caller will wait for the deletion to finish. If so, objects that own tasks default to
   * foreground deletion.
   */
  willWait?: boolean;
  ignoreNotFound?: boolean;
}

/** Gantry's kinds that own tasks. Kubernetes kinds are left out, because kubectl deletes them in the background. */
const ownersOfTasks = [Job, Workflow, ...jobOwnerKinds, ...scheduleKinds].filter(
  ({ group }) => group === Job.group,
);

/** Returns the UID of the deleted object, or undefined if there was none and `ignoreNotFound` is set. */
export async function deleteObject(
  client: Client,
  { resource, key }: Located,
  { dryRun, willWait, ignoreNotFound, ...parameters }: DeleteRequest = {},
): Promise<string | undefined> {
  const ownsTasks = ownersOfTasks.some(
    ({ group, kind }) => group === resource.group && kind === resource.kind,
  );
  try {
    const { uid } = (await client.get(resource, key)).metadata;
    if (dryRun !== 'client')
      await client.delete(resource, key, {
        propagationPolicy: willWait && ownsTasks ? 'Foreground' : 'Background',
        ...parameters,
        ...(dryRun === 'server' ? { dryRun: true } : {}),
        ...(uid === undefined ? {} : { preconditions: { uid } }),
      });
    return uid ?? '';
  } catch (error) {
    if (ignoreNotFound && hasReason(error, 'NotFound')) return undefined;
    throw error;
  }
}
