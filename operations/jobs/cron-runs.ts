/** Finds a cron job of either API group, and the latest run of a cron job or cron workflow. */
import type { KindNames } from '../../api/kinds/names.ts';
import { BatchCronJob, BatchJob, CronJob, CronWorkflow, Job } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { controllerOf, type KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import type { NamespaceScope } from '../objects/task-name.ts';
import { listRuns } from '../workflows/runs.ts';

/** Reads a cron job. Unless `group` is batch, tries Gantry's kind first, and falls back to the batch/v1 CronJob. */
export async function getCronJob(
  client: Client,
  group: string,
  key: ObjectKey,
): Promise<CronJob | BatchCronJob> {
  if (group === BatchCronJob.group) return client.get(BatchCronJob, key);
  try {
    return await client.get(CronJob, key);
  } catch (error) {
    if (!hasReason(error, 'NotFound', 'Forbidden')) throw error;
    return client.get(BatchCronJob, key).catch(() => Promise.reject(error));
  }
}

export function isBatchCronJob(cronJob: CronJob | BatchCronJob): cronJob is BatchCronJob {
  return cronJob.apiVersion === BatchCronJob.apiVersion;
}

/**
 * Returns the workflow or Gantry job of the run that was created last, by the schedule or by a trigger. Throws
 * ApiError NotFound if there is none.
 */
export async function latestRun(
  scope: NamespaceScope,
  { group, kind }: Pick<KindNames, 'group' | 'kind'>,
  name: string,
): Promise<KubeObject> {
  const run = await (kind === CronWorkflow.kind
    ? latestWorkflow(scope, name)
    : latestJob(scope, group, name));
  if (run) return run;
  const reference = `${kind.toLowerCase()}${group === BatchCronJob.group ? '.batch' : ''}/${name}`;
  throw new ApiError(
    'NotFound',
    `${reference} has not run yet, or its runs were deleted; start one with: gantry trigger ${reference}${scope.namespaceFlag ?? ''}`,
  );
}

async function latestWorkflow(scope: NamespaceScope, name: string): Promise<KubeObject | undefined> {
  await scope.client.get(CronWorkflow, { namespace: scope.namespace, name });
  return (await listRuns(scope, { cronWorkflow: name }))[0];
}

async function latestJob(
  { client, namespace }: NamespaceScope,
  group: string,
  name: string,
): Promise<KubeObject | undefined> {
  const cronJob = await getCronJob(client, group, { namespace, name });
  const owner = isBatchCronJob(cronJob)
    ? newestOwnedBy(cronJob, (await client.list(BatchJob, { namespace })).items)
    : cronJob;
  return owner && newestOwnedBy(owner, (await client.list(Job, { namespace })).items);
}

function newestOwnedBy(owner: KubeObject, objects: readonly KubeObject[]): KubeObject | undefined {
  const createdMs = ({ metadata }: KubeObject): number => Date.parse(metadata.creationTimestamp ?? '');
  return objects
    .filter((object) => controllerOf(object)?.uid === owner.metadata.uid)
    .sort((left, right) => createdMs(left) - createdMs(right))
    .at(-1);
}
