/** Writes the objects of a release: for the first time, or again for a rollback or to revert drift. */

import { traitsOf } from '../../api/kinds/names.ts';
import { hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { checkRewind, storeProtections } from '../../client/rewind-check.ts';
import { isHook } from '../../controllers/applications/remove-objects.ts';
import { applyManifestObjects } from '../apply/apply-group.ts';
import { type ApplySettings, applyManager } from '../apply/apply-objects.ts';
import type { AppliedObject } from '../apply/decide-rollback.ts';
import { isGantryJob, JobOrder } from '../apply/job-order.ts';
import type { DesiredObject } from '../apply/manifest-objects.ts';
import { ServerDryRun } from '../apply/server-dry-run.ts';
import { serverSideManager } from '../apply/server-side-apply.ts';
import { endingVolumeNotes } from '../history/ephemeral-data.ts';
import { shownName } from '../objects/resource-names.ts';
import type { AppAccess } from './app-access.ts';

const parameters = { fieldManager: applyManager, fieldValidation: 'Strict' } as const;

/**
 * Client-side apply replaces a list as a whole, which would remove the CA bundles that a chart's job or cert-manager has
 * written into a list of webhooks. Server-side apply keeps them.
 */
export function settingsFor({ resource }: DesiredObject, { dryRun = false } = {}): ApplySettings {
  const serverSide = resource.kind.endsWith('WebhookConfiguration') && {
    fieldManager: serverSideManager,
    force: true,
  };
  return { parameters: { ...parameters, dryRun }, clientDryRun: false, ...(serverSide && { serverSide }) };
}

/** Sorts the objects so that each comes after those that it may need. A folder's files are in no such order. */
export function inCreationOrder(wanted: readonly DesiredObject[]): readonly DesiredObject[] {
  return new JobOrder(wanted.toSorted((left, right) => creationRank(left) - creationRank(right))).objects;
}

function creationRank({ resource }: DesiredObject): number {
  const { kind, group, namespaced } = resource;
  // A webhook or an extension API blocks requests until its workload runs.
  if (group === 'admissionregistration.k8s.io' || group === 'apiregistration.k8s.io') return 5;
  if (resource.verbs.length === 0) return 4;
  if (kind.endsWith('RoleBinding')) return 2;
  if (!namespaced) return 0;
  return traitsOf(resource).template ? 3 : 1;
}

/** Throws the first error that applying the objects would cause, as far as a dry run can know it. */
export async function validateRelease(
  { client }: AppAccess,
  wanted: readonly DesiredObject[],
): Promise<void> {
  const dryRun = new ServerDryRun(client, {
    parameters: { ...parameters, dryRun: true },
    clientDryRun: false,
  });
  /** The names of the roles and cluster-wide settings that the release creates, which admission looks up. */
  const pending: string[] = [];
  for (const one of wanted) {
    // A hook replaces its earlier run, so the fields that cannot change do not matter.
    if (
      isHook(one.object) &&
      (await client.get(one.resource, one.object.metadata).catch(undefinedIfNotFound))
    )
      continue;
    try {
      const { verb } = await dryRun.apply(one);
      const isLookedUp = one.resource.kind === 'Role' || !one.resource.namespaced;
      if (verb === 'created' && isLookedUp) pending.push(JSON.stringify(one.object.metadata.name));
    } catch (error) {
      const { metadata: _metadata, ...content } = one.object;
      const needsPending = pending.some((name) => JSON.stringify(content).includes(name));
      if (!needsPending || !hasReason(error, 'Forbidden', 'NotFound')) throw error;
    }
  }
}

/** Applies the objects in order, and stops at the first error. */
export async function applyInOrder(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  timeoutMs: number,
): Promise<AppliedObject[]> {
  const { clock, signal, onProgress } = access;
  const onWait = (job: string): void => onProgress(`job/${job}: waiting for the previous run to finish`);
  const rerunWait = { clock, signal, onWait, deadlineMs: clock.monotonicMs() + timeoutMs };
  const applied: AppliedObject[] = [];
  for (const one of wanted) {
    const [result] = await applyManifestObjects(access, [one], { ...settingsFor(one), rerunWait });
    const { resource, object } = one;
    applied.push({ ...result!, resource });
    if (result!.verb !== 'unchanged')
      onProgress(`${shownName(resource, object.metadata.name)} ${result!.verb}`);
  }
  return applied;
}

export function isRun({ object }: Pick<DesiredObject, 'object'>): boolean {
  return traitsOf(object).holds === 'run' || (isGantryJob(object) && object.spec?.['type'] === 'Batch');
}

/** Returns whether an application is complete without the object. A Pod that always restarts never finishes. */
export function isTemporary(object: AnyObject): boolean {
  const isEndless =
    traitsOf(object).template?.type === 'Task' && (object.spec?.['restartPolicy'] ?? 'Always') === 'Always';
  return isHook(object) || (isRun({ object }) && !isEndless);
}

/** Returns whether an object can be applied again without repeating work, such as a migration, or touching data. */
export function isRestorable(one: Pick<DesiredObject, 'object'>): boolean {
  return traitsOf(one.object).holds === 'settings' && !isRun(one) && !isHook(one.object);
}

/** Applies the restorable objects again, as far as the data guards allow. */
export async function restoreObjects(
  access: AppAccess,
  wanted: readonly DesiredObject[],
): Promise<AppliedObject[]> {
  const { client, onProgress } = access;
  const applied: AppliedObject[] = [];
  for (const one of wanted.filter(isRestorable)) {
    const { resource, object } = one;
    const [preview] = await applyManifestObjects(access, [one], settingsFor(one, { dryRun: true }));
    if (preview!.verb === 'unchanged') {
      applied.push({ ...preview!, resource });
      continue;
    }
    const change = { now: preview!.before, wanted: preview!.object };
    const { refusal, amended, protections, notes } = await checkRewind(client, change);
    if (refusal) {
      onProgress(`${shownName(resource, object.metadata.name)} kept: ${refusal}`);
      continue;
    }
    await storeProtections(client, protections);
    notes.push(...(await endingVolumeNotes(client, change)));
    for (const note of notes) onProgress(note);
    const metadata = { ...object.metadata, annotations: amended?.metadata.annotations };
    applied.push(
      ...(await applyInOrder(access, [amended ? { ...one, object: { ...object, metadata } } : one], 0)),
    );
  }
  return applied;
}
