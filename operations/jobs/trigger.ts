/** Starts a run of a CronJob or CronWorkflow immediately, regardless of its schedule. */
import { isKind } from '../../api/kinds/health/related.ts';
import {
  type BatchJob,
  builtinResources,
  CronJob,
  type Job,
  type Resource,
  type Workflow,
} from '../../api/kinds/resources.ts';
import { runKindOf } from '../../api/kinds/resources-by-trait.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { shownName } from '../objects/resource-names.ts';
import { getCronJob } from './cron-runs.ts';
import { runDraft } from './run-draft.ts';

export type Run = Job | BatchJob | Workflow;

export function resourceOfRun(run: Run): Resource<KubeObject> {
  return builtinResources.find((resource) => isKind<KubeObject>(run, resource))!;
}

/** Returns the name that commands accept, such as `job/report-x7k2p`. */
export function runName(run: Run): string {
  return shownName(resourceOfRun(run), run.metadata.name);
}

interface TriggerRequest {
  resource: Resource<KubeObject>;
  key: ObjectKey;
  nowMs: number;
}

/** Returns the new job or workflow. Throws UsageError for a kind that has no schedule. */
export async function triggerRun(client: Client, { resource, key, nowMs }: TriggerRequest): Promise<Run> {
  if (!runKindOf(resource))
    throw new UsageError(
      `only cron jobs, cron workflows and workflow templates can be triggered, not ${resource.plural}`,
    );
  const cron = await (resource.kind === CronJob.kind
    ? getCronJob(client, resource.group, key)
    : client.get(resource, key));
  const { metadata, spec } = runDraft(cron, nowMs);
  const draft = { metadata: { ...metadata, generateName: `${key.name}-` }, spec };
  return (await client.create(runKindOf(cron)!, draft, { fieldManager: 'gantry' })) as Run;
}
