/**
 * Manages the per-task PersistentVolumeClaims of a job that has `identity.volumeClaimTemplates`. The claims
 * for a task index are created before the first task with that index, and later tasks with the same index
 * reuse them. Depending on `claimRetention`, a claim may be deleted with the job, or after a scale-down
 * removes its task.
 *
 * Invariant: only the garbage collector deletes claims. This module just sets their owner references
 * and raises their sizes.
 */

import { isDeepStrictEqual } from 'node:util';
import { sizeParameterAnnotation } from '../../../api/kinds/applications/size-parameter.ts';
import { claimNameOf } from '../../../api/kinds/jobs/claim-names.ts';
import { desiredTaskCount, firstIndex } from '../../../api/kinds/jobs/job-state.ts';
import { isRetainedWhenScaled } from '../../../api/kinds/jobs/scaled-claims.ts';
import { podReference, storedReference } from '../../../api/kinds/names.ts';
import { type Job, PersistentVolumeClaim, Task } from '../../../api/kinds/resources.ts';
import { withoutHold } from '../../../api/kinds/storage/claim-hold.ts';
import { storageBytes } from '../../../api/kinds/storage/volume-size.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { type KubeObject, type OwnerReference, ownerReference } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import type { ReconcileContext, Result } from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { isApiRejection, isWritten } from '../../toolkit/ignoring-changes.ts';
import type { Events } from '../kubernetes/owner-events.ts';
import { type CreateTask, taskName } from './plan.ts';

/**
 * Creates the PersistentVolumeClaims for the given tasks. Throws ApiError AlreadyExists if an existing claim
 * with the same name is about to be deleted. The affected task must then wait until a new claim can be
 * created.
 */
export async function createClaims(job: Job, tasks: readonly CreateTask[], client: Client): Promise<void> {
  const templates = job.spec.identity?.volumeClaimTemplates ?? [];
  const { namespace } = job.metadata;
  const ownerReferences = ownersWithJob(job);
  for (const { metadata, spec } of templates) {
    await Promise.all(
      tasks.map(async ({ index, attempt }) => {
        const name = claimNameOf(metadata.name, taskName(job, index, attempt));
        const annotations = withoutHold(metadata.annotations);
        const draft = withSizeParameter(
          { metadata: { ...metadata, annotations, name, namespace, ownerReferences }, spec },
          job,
        );
        try {
          await client.create(PersistentVolumeClaim, draft);
        } catch (error) {
          if (!hasReason(error, 'AlreadyExists')) throw error;
          const claim = await client.get(PersistentVolumeClaim, { namespace, name });
          if (isBeingDeleted(claim))
            throw new ApiError(
              'AlreadyExists',
              `PersistentVolumeClaim ${name} is being deleted; the task will be created after the deletion completes`,
            );
        }
      }),
    );
  }
}

function isBeingDeleted({ metadata }: KubeObject): boolean {
  return metadata.deletionTimestamp !== undefined || metadata.ownerReferences?.some(isTask) === true;
}

function isTask(owner: OwnerReference): boolean {
  const { kind, apiVersion } = storedReference(owner);
  return kind === Task.kind && apiVersion === Task.apiVersion;
}

/**
 * Called before a scale-down deletes a task. If `claimRetention.whenScaled` is Delete, this function makes
 * the task the owner of its PersistentVolumeClaims. The garbage collector then deletes the claims together
 * with the task. A claim that a restore or an undo has marked as retained stays.
 */
export async function markClaimsForDeletion(job: Job, task: Task, client: Client): Promise<void> {
  const { volumeClaimTemplates = [], claimRetention } = job.spec.identity ?? {};
  if (claimRetention?.whenScaled !== 'Delete') return;
  const { namespace, name } = task.metadata;
  for (const { metadata } of volumeClaimTemplates) {
    try {
      const key = { namespace, name: claimNameOf(metadata.name, name) };
      const claim = await client.get(PersistentVolumeClaim, key);
      if (isRetainedWhenScaled(claim)) continue;
      await client.update(PersistentVolumeClaim, ownedBy(claim, job, [podReference(ownerReference(task))]));
    } catch (error) {
      if (!hasReason(error, 'NotFound')) throw error;
    }
  }
}

/** The job controller does not watch claims, so it requeues if a claim has changed or is not bound yet. */
const afterChange: Result = { requeueAfterMs: 1000 };
const afterRefusal: Result = { requeueAfterMs: 30_000 };

/**
 * Raises the requests of the job's bound claims to the size in their templates. Returns when to try again, or
 * undefined if all claims have their size.
 */
export async function expandClaims(
  job: Job,
  { cache, client, events }: Pick<ReconcileContext, 'cache' | 'client'> & { events: Events },
): Promise<Result | undefined> {
  let retry: Result | undefined;
  for (const { claim, template } of existingClaims(job, cache)) {
    const { requests } = template.spec.resources;
    const { name } = claim.metadata;
    if (storageBytes(claim.spec.resources.requests) >= storageBytes(requests)) continue;
    const resources = {
      ...claim.spec.resources,
      requests: { ...claim.spec.resources.requests, ...requests },
    };
    const expand = () =>
      client.update(PersistentVolumeClaim, { ...claim, spec: { ...claim.spec, resources } });
    try {
      if (claim.status.phase !== 'Bound' || !(await isWritten(expand))) retry ??= afterChange;
    } catch (error) {
      if (!isApiRejection(error)) throw error;
      const message = `cannot expand claim ${name} to ${requests['storage']}: ${messageOf(error)}`;
      events.record(job, { type: 'Warning', reason: 'VolumeResizeFailed', message });
      retry = afterRefusal;
    }
  }
  return retry;
}

/**
 * Adds the job to the owners of its existing PersistentVolumeClaims, or removes it from them, according to
 * claimRetention.whenDeleted. The job controller does not watch claims, so a conflict returns a retry.
 */
export async function syncClaimOwners(
  job: Job,
  { cache, client }: ReconcileContext,
): Promise<Result | undefined> {
  let retry: Result | undefined;
  for (const { claim } of existingClaims(job, cache)) {
    const settled = withSizeParameter(ownedBy(claim, job, ownersWithJob(job)), job);
    if (isDeepStrictEqual(settled, claim)) continue;
    if (!(await isWritten(() => client.update(PersistentVolumeClaim, settled)))) retry = afterChange;
  }
  return retry;
}

/** The claim templates of a job cannot change, so a template of the catalog puts this annotation on the job. */
function withSizeParameter<T extends Pick<KubeObject, 'metadata'>>(claim: T, job: Job): T {
  const parameter = job.metadata.annotations?.[sizeParameterAnnotation];
  if (parameter === undefined) return claim;
  const annotations = { ...claim.metadata.annotations, [sizeParameterAnnotation]: parameter };
  return { ...claim, metadata: { ...claim.metadata, annotations } };
}

function ownersWithJob(job: Job): OwnerReference[] {
  return job.spec.identity?.claimRetention.whenDeleted === 'Delete' ? [ownerReference(job)] : [];
}

/**
 * Returns a copy of the claim with new owner references. The reference to `job` is removed, and the
 * references in `owners` are added. Other owner references are unchanged.
 */
function ownedBy(
  claim: PersistentVolumeClaim,
  job: Job,
  owners: readonly OwnerReference[],
): PersistentVolumeClaim {
  const { ownerReferences: before = [], ...metadata } = claim.metadata;
  const ownerReferences = [...before.filter(({ uid }) => uid !== job.metadata.uid), ...owners];
  if (isDeepStrictEqual(ownerReferences, before)) return claim;
  return {
    ...claim,
    metadata: ownerReferences.length > 0 ? { ...metadata, ownerReferences } : metadata,
  };
}

type ClaimTemplate = NonNullable<NonNullable<Job['spec']['identity']>['volumeClaimTemplates']>[number];

/** Up to this number, a job's claims are looked up by name. Above it they are listed: a job can want ten million. */
const maxLookups = 1000;

/** Returns the claims of the job's desired tasks that exist and are not being deleted. */
export function existingClaims(
  job: Job,
  cache: ReconcileContext['cache'],
): { claim: PersistentVolumeClaim; template: ClaimTemplate }[] {
  const templates = job.spec.identity?.volumeClaimTemplates ?? [];
  if (templates.length === 0) return [];
  const claims = cache(PersistentVolumeClaim);
  const { namespace } = job.metadata;
  const [first, count] = [firstIndex(job), desiredTaskCount(job)];
  const indexes =
    templates.length * count <= maxLookups
      ? Array.from({ length: count }, (_, at) => first + at)
      : [...new Set(claims.list(namespace).map(({ metadata: { name } }) => Number(name.split('-').at(-1))))]
          .filter((index) => index >= first && index < first + count)
          .sort((left, right) => left - right);
  return templates.flatMap((template) =>
    indexes.flatMap((index) => {
      const claim = claims.get(
        `${namespace}/${claimNameOf(template.metadata.name, taskName(job, index, 0))}`,
      );
      return claim && !isBeingDeleted(claim) ? [{ claim, template }] : [];
    }),
  );
}
