/** Reverts the objects of an atomic apply in one transaction, or none of them. */
import type { Protection } from '../../api/kinds/data-guards/guard.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client, Write } from '../../client/client.ts';
import { checkRewind, storeProtections } from '../../client/rewind-check.ts';
import { endingVolumeNotes } from '../history/ephemeral-data.ts';
import { retryOnConflict } from '../objects/conflict-retry.ts';
import { shownName } from '../objects/resource-names.ts';
import { applyManager } from './apply-objects.ts';
import { type AppliedObject, decideRollback, whyKept } from './decide-rollback.ts';
import { lastAppliedAnnotation } from './three-way-merge.ts';

export interface RollbackResult extends Pick<AppliedObject, 'resource' | 'object'> {
  /** What happened, in words that follow the object's name. */
  outcome: string;
  /** Set if the rollback changed the object. */
  write?: Write;
  protections?: Protection[];
}

/**
 * Sets `before` to each object as it was just before the apply's transaction, because another client may have
 * changed it after the apply read it. Call this right after the apply, while the store still has that revision.
 */
export function withExactOriginals(
  client: Client,
  applied: readonly AppliedObject[],
): Promise<AppliedObject[]> {
  return Promise.all(
    applied.map(async (one) => {
      if (one.verb !== 'configured' || whyKept(one)) return one;
      const { metadata } = one.object;
      const asOf = String(Number(metadata.resourceVersion) - 1);
      return { ...one, before: await client.get(one.resource, metadata, { asOf }).catch(() => one.before) };
    }),
  );
}

/**
 * Throws ApiError Conflict and reverts nothing if another client has changed an applied field, because that
 * change may depend on the other applied objects.
 */
export async function rollBack(client: Client, applied: readonly AppliedObject[]): Promise<RollbackResult[]> {
  const plan = async () =>
    (await Promise.all(applied.map((one) => planStep(client, one)))).flatMap((step) => step ?? []);
  return retryOnConflict(plan, async (steps) => {
    const writes = steps.flatMap(({ write }) => write ?? []);
    if (writes.length === 0) return steps;
    await storeProtections(
      client,
      steps.flatMap(({ protections = [] }) => protections),
    );
    // Write as apply's field manager, so that a later server-side apply takes over these fields without a conflict.
    const written = (await client.transact(writes, { fieldManager: applyManager })) as AnyObject[];
    return steps.map((step) => (step.write ? { ...step, object: written.shift()! } : step));
  });
}

async function planStep(client: Client, one: AppliedObject): Promise<RollbackResult | undefined> {
  const { resource, object, verb } = one;
  const unwritten = (outcome: string): RollbackResult | undefined =>
    verb === 'unchanged' ? undefined : { resource, object, outcome };
  const reason = whyKept(one);
  if (reason) return unwritten(`kept: ${reason}`);
  const live = await client.get(resource, object.metadata).catch(undefinedIfNotFound);
  if (!live || live.metadata.uid !== object.metadata.uid || live.metadata.deletionTimestamp)
    return unwritten('skipped: it was deleted after the apply');
  const { patch, wanted, keptFields, conflicts } = decideRollback({
    before: verb === 'unchanged' ? object : one.before!,
    applied: object,
    live,
  });
  const change = { now: live, wanted };
  const { refusal, protections, notes } = await checkRewind(client, change).catch((error: unknown) => {
    if (!hasReason(error, 'Forbidden')) throw error;
    return { refusal: `its data cannot be checked: ${error.message}`, protections: [], notes: [] };
  });
  if (refusal) return unwritten(`kept: ${refusal}`);
  if (conflicts.length > 0) {
    const what = conflicts.find((field) => !field.endsWith(lastAppliedAnnotation)) ?? 'the manifest';
    throw new ApiError(
      'Conflict',
      `another client changed ${what} of ${shownName(resource, live.metadata.name)} after the apply, so nothing was rolled back`,
    );
  }
  const exceptions = keptFields.length > 0 ? `, except for ${keptFields.join(' and ')}` : '';
  if (Object.keys(patch).length === 0) return unwritten(`already rolled back${exceptions}`);
  const body = {
    ...patch,
    metadata: { ...(patch['metadata'] as object), resourceVersion: live.metadata.resourceVersion },
  };
  return {
    resource,
    object,
    outcome: [`rolled back${exceptions}`, ...notes, ...(await endingVolumeNotes(client, change))].join('; '),
    protections,
    write: { verb: 'patch', resource, key: live.metadata, patch: { type: 'merge', body } },
  };
}
