/**
 * Reads the progress of an object of any kind. A kind that has no reader of its own is judged by the health that
 * its traits declare, so a new workload kind needs no entry here.
 */
import { traitsOf } from '../../api/kinds/names.ts';
import { type BatchJob, type Job, Task } from '../../api/kinds/resources.ts';
import { taskSelectorOf } from '../../api/kinds/workloads/task-selector.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { valueAt } from '../../api/meta/field-path.ts';
import { causeText } from '../../api/meta/health.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { healthReader } from '../objects/health-reader.ts';
import type { Fetched } from '../objects/object-source.ts';
import type { WatchContext } from '../watch/streams.ts';
import { withoutProgramText } from '../why/redaction.ts';
import { explainStuck, type FollowedJobs, lastExitAmong } from './job-failure.ts';
import { jobProgress } from './job-progress.ts';
import { type Progress, unobservedProgress } from './progress.ts';
import { batchJobProgress, workflowProgress } from './run-progress.ts';
import { supersededContainer } from './superseded.ts';
import { unobservedConfig } from './unobserved-config.ts';
import { fleetProgress, workloadProgress } from './workload-progress.ts';

export interface ReadContext extends WatchContext {
  /** The generation that the caller is following. Automatic rollbacks of earlier ones are ignored. */
  since?: number | undefined;
  /** The objects of the same apply. A job is done only once it has rolled out the ConfigMaps and Secrets among them. */
  applied?: readonly Fetched[];
  followed?: FollowedJobs;
}

type Reader = (object: never, context: ReadContext) => Progress | Promise<Progress>;

const readers: Readonly<Record<string, Reader>> = {
  'gantry.dev/v1 Job': readJob,
  'gantry.dev/v1 Workflow': workflowProgress,
  'gantry.dev/v1 FleetDeployment': fleetProgress,
  'batch/v1 Job': readBatchJob,
};

export async function readProgress(object: AnyObject, context: ReadContext): Promise<Progress> {
  const { workload } = traitsOf(object);
  const read =
    readers[`${object.apiVersion} ${object.kind}`] ?? (workload?.rollout ? workloadProgress : readHealth);
  const hasOwnTasks = workload?.type !== 'Fleet';
  const progress = await read(object as never, context);
  const applied =
    progress.state === 'done' &&
    context.applied?.find((one) => one.object.metadata.uid === object.metadata.uid);
  const container = applied && supersededContainer(applied.object, object);
  if (container)
    return {
      state: 'stuck',
      text: `another change replaced container ${container} before this version had rolled out; see 'gantry history'`,
    };
  return { taskSelector: hasOwnTasks ? taskSelectorOf(object) : undefined, ...progress };
}

/** Returns whether the object is a workload that rolls out automatically: not paused, suspended or set to OnDelete. */
export function rollsOutUnattended(object: AnyObject): boolean {
  const isOnHold =
    ['spec.suspend', 'spec.paused', 'spec.update.onDelete'].some((path) => valueAt(object, path) === true) ||
    valueAt(object, 'spec.updateStrategy.type') === 'OnDelete';
  return traitsOf(object).workload !== undefined && !isOnHold;
}

async function readJob(job: Job, context: ReadContext): Promise<Progress> {
  const { client, clock, since, applied = [], followed } = context;
  const config = await unobservedConfig(client, job, applied);
  if (config) return { state: 'underway', text: `waiting for the job controller to observe ${config}` };
  const progress = jobProgress(job, { since, nowMs: clock.now() });
  return progress.state === 'stuck' ? explainStuck(context, job, { progress, followed }) : progress;
}

async function readBatchJob(job: BatchJob & AnyObject, context: ReadContext): Promise<Progress> {
  const progress = batchJobProgress(job);
  if (progress.state !== 'stuck' || job.spec.suspend) return progress;
  const scope = { namespace: job.metadata.namespace, labelSelector: taskSelectorOf(job) };
  const tasks = await context.client.list(Task, scope).catch(undefinedIf('Forbidden'));
  const lines = await lastExitAmong(context, tasks?.items ?? []);
  return { ...progress, text: [progress.text, ...lines].join('\n  ') };
}

/** Derives progress from health. A degraded or unavailable workload counts as underway, because it may recover. */
async function readHealth(object: AnyObject, { client, clock }: ReadContext): Promise<Progress> {
  const observed = object.status?.['observedGeneration'];
  const health = await healthReader(client, clock.now())(object);
  if (!health || (typeof observed === 'number' && observed < (object.metadata.generation ?? 0)))
    return unobservedProgress(object.kind);
  const text = withoutProgramText(causeText(health));
  const goal = traitsOf(object).workload?.type === 'Batch' ? 'Complete' : 'Healthy';
  if ([goal, 'Complete'].includes(health.state) || health.reason === 'ScaledToZero')
    return { state: 'done', text };
  return { state: health.state === 'Failed' || health.state === 'Suspended' ? 'stuck' : 'underway', text };
}
