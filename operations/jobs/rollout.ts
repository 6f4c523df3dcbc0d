/** Restarts jobs and workloads, and promotes canary updates and staged releases. */
import { promotedTemplateAnnotation, restartedAtAnnotation } from '../../api/kinds/jobs/job-labels.ts';
import { dependencyWait } from '../../api/kinds/jobs/job-state.ts';
import { isUnderway, promotedStepAnnotation, promotionToken } from '../../api/kinds/jobs/release-state.ts';
import { DaemonSet, Deployment, FleetDeployment, Job, StatefulSet } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { controllerOf, timestamp } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import type { Located } from '../objects/object-source.ts';

/**
 * Restarts a workload by changing an annotation in its template. The controller then replaces the tasks, as
 * it does after any template change.
 */
export async function restartWorkload(
  client: Client,
  { resource, key }: Located,
  nowMs: number,
): Promise<void> {
  const annotations = { [restartedAtAnnotation]: timestamp(nowMs) };
  const body = { spec: { template: { metadata: { annotations } } } };
  await client.patch(resource, key, { type: 'merge', body }, { fieldManager: 'gantry' });
}

/** In a staged release, `step` ends the current pause, and `full` skips all remaining steps and gates. */
export type PromotionScope = 'step' | 'full';

export interface Promotion {
  job: string;
  /**
   * True if this request let the job's rollout continue past its canary tasks. False if the job had no
   * rollout that was waiting for promotion.
   */
  promoted: boolean;
}

/**
 * Promotes the job's canary update. The promotion applies only to the current template, not to later changes.
 * Throws ApiError Conflict if the job controller has not observed the latest change to the job yet, or if
 * `spec.after` holds that change back.
 */
export async function promoteJob(
  client: Client,
  key: ObjectKey,
  scope: PromotionScope = 'step',
): Promise<Promotion> {
  const job = await client.get(Job, key);
  const { metadata, status } = job;
  // Refuse to promote the update until the job controller has observed the job's current generation. Until
  // then, `status.templateHash` still identifies the previous template.
  if (status.observedGeneration !== metadata.generation)
    throw new ApiError(
      'Conflict',
      `the job controller has not observed the latest change to job/${key.name} yet; try again`,
    );
  const wait = dependencyWait(job);
  if (wait)
    throw new ApiError(
      'Conflict',
      `cannot promote job/${key.name} before its update has started. ${wait.message}`,
    );
  const annotations = promotionAnnotations(job, scope);
  if (!annotations) return { job: key.name, promoted: false };
  const body = { metadata: { annotations } };
  await client.patch(Job, key, { type: 'merge', body }, { fieldManager: 'gantry' });
  return { job: key.name, promoted: true };
}

/** Promotes the staged release of a Deployment, whose state is in the Deployment's job. */
export async function promoteDeployment(
  client: Client,
  key: ObjectKey,
  scope: PromotionScope,
): Promise<Promotion> {
  const { uid, namespace = '' } = (await client.get(Deployment, key)).metadata;
  const { items } = await client.list(Job, { namespace, fieldSelector: 'spec.type=Service' });
  const job = items.find((each) => controllerOf(each)?.uid === uid);
  return job?.spec.update.release
    ? promoteJob(client, job.metadata, scope)
    : { job: key.name, promoted: false };
}

function promotionAnnotations(job: Job, scope: PromotionScope): object | undefined {
  const { release, templateHash } = job.status;
  if (!job.spec.update.release)
    return awaitsPromotion(job) ? { [promotedTemplateAnnotation]: templateHash } : undefined;
  return release && isUnderway(release)
    ? { [promotedStepAnnotation]: promotionToken(release, scope) }
    : undefined;
}

export function promotionMessage({ job, promoted }: Promotion, name = `job/${job}`): string {
  return `${name} ${promoted ? 'promoted' : 'has nothing to promote: no update is waiting for promotion'}`;
}

function awaitsPromotion({ metadata, status }: Job): boolean {
  const isPromoted = metadata.annotations?.[promotedTemplateAnnotation] === status.templateHash;
  const isSettled = conditionOf(status.conditions, 'Progressing')?.reason === 'NewTasksAvailable';
  return !isPromoted && !isSettled;
}

const rolling = [Job, Deployment, StatefulSet, DaemonSet, FleetDeployment];

export const hasRollout = ({ resource }: Located): boolean => rolling.some((kind) => isOf(resource, kind));

export const isJob = ({ resource }: Located): boolean => isOf(resource, Job);

function isOf(resource: Located['resource'], { kind, group }: { kind: string; group: string }): boolean {
  return resource.kind === kind && resource.group === group;
}
