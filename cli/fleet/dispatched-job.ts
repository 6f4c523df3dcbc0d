/** Finds the member cluster that has the logs of a job. */
import { Job } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import { waitForObject } from '../../operations/objects/object-wait.ts';
import type { CommandContext } from '../command.ts';

/** Returns undefined for a job that runs in this cluster. With `follow`, first waits until the job has started. */
export async function clusterOfJob(
  { session, clock, signal }: CommandContext,
  name: string,
  follow: boolean,
): Promise<string | undefined> {
  const { client, namespace, namespaceFlag = '' } = await session();
  const key = { namespace, name };
  let job = await client.get(Job, key).catch(undefinedIf('NotFound', 'Forbidden'));
  if (!job?.spec.placement) return undefined;
  const options = { clock, signal, timeoutMs: Infinity, waitingFor: `job ${name} to start` };
  const hasStarted = (each: Job | undefined): boolean =>
    !each || Boolean(each.status.startTime ?? each.status.completionTime);
  if (follow) job = await waitForObject(client, { resource: Job, key }, hasStarted, options);
  if (job?.status.dispatch?.uid) return job.status.dispatch.cluster;
  throw new ApiError(
    'NotFound',
    `job ${name} has not been sent to a member cluster; see gantry why job/${name}${namespaceFlag}`,
  );
}
