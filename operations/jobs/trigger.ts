/** Starts a run of a CronJob or CronWorkflow immediately, regardless of its schedule. */
import { cronJobDraft } from '../../api/kinds/jobs/cron-job-draft.ts';
import type { KindNames } from '../../api/kinds/names.ts';
import { BatchJob, CronJob, CronWorkflow, Job, Workflow } from '../../api/kinds/resources.ts';
import { cronWorkflowDraft } from '../../api/kinds/workflows/cron-workflow-draft.ts';
import { batchJobDraft } from '../../api/kinds/workloads/batch-job-draft.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { getCronJob, isBatchCronJob } from './cron-runs.ts';
import type { Run } from './run-progress.ts';

interface TriggerRequest {
  resource: Pick<KindNames, 'group' | 'kind' | 'plural'>;
  key: ObjectKey;
  nowMs: number;
}

/** Returns the new job or workflow. Throws UsageError for a kind that has no schedule. */
export async function triggerRun(client: Client, { resource, key, nowMs }: TriggerRequest): Promise<Run> {
  const generateName = `${key.name}-`;
  const parameters = { fieldManager: 'gantry' };
  if (resource.kind === CronJob.kind) {
    const cronJob = await getCronJob(client, resource.group, key);
    if (isBatchCronJob(cronJob)) {
      const { metadata, spec } = batchJobDraft(cronJob, nowMs);
      return client.create(BatchJob, { metadata: { ...metadata, generateName }, spec }, parameters);
    }
    const { metadata, spec } = cronJobDraft(cronJob, nowMs);
    return client.create(Job, { metadata: { ...metadata, generateName }, spec }, parameters);
  }
  if (resource.kind === CronWorkflow.kind) {
    const { metadata, spec } = cronWorkflowDraft(await client.get(CronWorkflow, key), nowMs);
    return client.create(Workflow, { metadata: { ...metadata, generateName }, spec }, parameters);
  }
  throw new UsageError(`only cron jobs and cron workflows can be triggered, not ${resource.plural}`);
}
