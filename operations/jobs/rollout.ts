/** Restarts jobs and workloads, promotes canary updates, and promotes or aborts staged releases. */
import { promotedTemplateAnnotation, restartedAtAnnotation } from '../../api/kinds/jobs/job-labels.ts';
import { dependencyWait } from '../../api/kinds/jobs/job-state.ts';
import {
  abortedReleaseAnnotation,
  isHalted,
  isUnderway,
  promotedStepAnnotation,
  promotionToken,
  releaseId,
} from '../../api/kinds/jobs/release-state.ts';
import { traitsOf } from '../../api/kinds/names.ts';
import { Deployment, Job } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { controllerOf, timestamp } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import type { Located } from '../objects/object-source.ts';
import { shownName } from '../objects/resource-names.ts';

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
  /**
   * True if this request let the job's rollout continue past its canary tasks. False if the job had no
   * rollout that was waiting for promotion.
   */
  promoted: boolean;
}

/**
 * Promotes the job's canary update. The promotion applies only to the current template, not to later changes.
 * Throws ApiError Conflict if the job controller has not observed the latest change to the job yet, if
 * `spec.after` holds that change back, or if a staged release could not continue.
 */
async function promoteJob(client: Client, key: ObjectKey, scope: PromotionScope): Promise<Promotion> {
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
  if (scope === 'step' && status.release && isHalted(status.release))
    throw new ApiError(
      'Conflict',
      `cannot promote job/${key.name}, because its release cannot continue at ${status.release.message}`,
    );
  const annotations = promotionAnnotations(job, scope);
  if (!annotations) return { promoted: false };
  const body = { metadata: { annotations } };
  await client.patch(Job, key, { type: 'merge', body }, { fieldManager: 'gantry' });
  return { promoted: true };
}

/** Promotes the update of a job, or the staged release of a Deployment. */
export async function promoteWorkload(
  client: Client,
  located: Located,
  scope: PromotionScope = 'step',
): Promise<Promotion> {
  if (isJob(located)) return promoteJob(client, located.key, scope);
  const job = await jobOfDeployment(client, located.key);
  return job?.spec.update.release ? promoteJob(client, job.metadata, scope) : { promoted: false };
}

/** Rolls back the staged release of a job or Deployment. Throws ApiError Conflict if none is in progress. */
export async function abortRelease(client: Client, located: Located): Promise<void> {
  const { resource, key } = located;
  const job = await (isJob(located) ? client.get(Job, key) : jobOfDeployment(client, key));
  const id = job && idOfReleaseUnderway(job);
  if (id) {
    const body = { metadata: { annotations: { [abortedReleaseAnnotation]: id } } };
    const patched = await client.patch(
      Job,
      job.metadata,
      { type: 'merge', body },
      { fieldManager: 'gantry' },
    );
    // Check the patched job, because the release may have been promoted since the job was read.
    if (idOfReleaseUnderway(patched) === id) return;
  }
  const name = shownName(resource, key.name);
  throw new ApiError(
    'Conflict',
    `${name} has no staged release in progress; to return to an earlier version, see 'gantry rollout history ${name}'`,
  );
}

function idOfReleaseUnderway({ status: { release } }: Job): string | undefined {
  return release && isUnderway(release) ? releaseId(release) : undefined;
}

/** Returns the job that runs a Deployment's pods. That job's status holds the state of the staged release. */
async function jobOfDeployment(client: Client, key: ObjectKey): Promise<Job | undefined> {
  const { uid, namespace = '' } = (await client.get(Deployment, key)).metadata;
  const { items } = await client.list(Job, { namespace, fieldSelector: 'spec.type=Service' });
  return items.find((job) => controllerOf(job)?.uid === uid);
}

function promotionAnnotations(job: Job, scope: PromotionScope): object | undefined {
  const { release, templateHash } = job.status;
  if (!job.spec.update.release)
    return awaitsPromotion(job) ? { [promotedTemplateAnnotation]: templateHash } : undefined;
  return release && isUnderway(release)
    ? { [promotedStepAnnotation]: promotionToken(release, scope) }
    : undefined;
}

export function promotionMessage({ resource, key }: Located, { promoted }: Promotion): string {
  return `${shownName(resource, key.name)} ${promoted ? 'promoted' : 'has nothing to promote: no update is waiting for promotion'}`;
}

function awaitsPromotion({ metadata, status }: Job): boolean {
  const isPromoted = metadata.annotations?.[promotedTemplateAnnotation] === status.templateHash;
  const isSettled = conditionOf(status.conditions, 'Progressing')?.reason === 'NewTasksAvailable';
  return !isPromoted && !isSettled;
}

export function hasRollout({ resource }: Located): boolean {
  return traitsOf(resource).workload?.rollout === true;
}

export const isJob = ({ resource }: Located): boolean =>
  resource.kind === Job.kind && resource.group === Job.group;
