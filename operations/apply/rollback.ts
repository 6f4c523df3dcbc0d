/** Reverts the objects of an atomic apply in one transaction, or none of them. */
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client, Write } from '../../client/client.ts';
import { dependentVolumeNotes, ephemeralVolumeNotes } from '../history/ephemeral-data.ts';
import { whyDataNeeds } from '../history/undo-safety.ts';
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
  const unchecked: string[] = [];
  const rewind = { resource, key: live.metadata, now: live, wanted: one.before ?? live };
  const need = await whyDataNeeds(client, rewind, unchecked);
  if (need) return unwritten(`kept: ${need}`);
  const { patch, keptFields, conflicts } = decideRollback({
    before: verb === 'unchanged' ? object : one.before!,
    applied: object,
    live,
  });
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
  const change = { now: live, wanted: one.before ?? object };
  const notes = [...ephemeralVolumeNotes(change), ...(await dependentVolumeNotes(client, change))];
  return {
    resource,
    object,
    outcome: [`rolled back${exceptions}`, ...unchecked, ...notes].join('; '),
    write: { verb: 'patch', resource, key: live.metadata, patch: { type: 'merge', body } },
  };
}
