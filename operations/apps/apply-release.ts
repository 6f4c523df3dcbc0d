/** Orders and validates the objects of a release, and applies some of them again to revert drift. */

import { hookStagesOf } from '../../api/kinds/applications/sync-annotations.ts';
import { isCustomKind, traitsOf } from '../../api/kinds/names.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { isHook } from '../../controllers/applications/remove-objects.ts';
import type { AppliedObject } from '../apply/decide-rollback.ts';
import { JobOrder } from '../apply/job-order.ts';
import type { DesiredObject } from '../apply/manifest-objects.ts';
import { errorAt } from '../apply/source-text.ts';
import type { AppAccess } from './app-access.ts';
import { withHookNames } from './hooks.ts';
import { unhonouredAnnotations } from './plan/foreign-annotations.ts';
import { planHandOver } from './plan/hand-over.ts';
import { planObjects, writeSteps } from './plan/rollback-plan.ts';
import { ReleaseDryRun } from './plan/write-objects.ts';

export { isRestorable, isRun, isTemporary } from './plan/object-roles.ts';
export { applyInOrder, settingsFor } from './plan/write-objects.ts';

/**
 * Sorts the objects so that each comes after those that it may need. A folder's files are in no such order. Hooks with a
 * `generateName` get their names here.
 */
export function inCreationOrder(wanted: readonly DesiredObject[]): readonly DesiredObject[] {
  return new JobOrder(
    withHookNames(wanted).toSorted((left, right) => creationRank(left) - creationRank(right)),
  ).objects;
}

function creationRank({ resource }: DesiredObject): number {
  const { kind, group, namespaced } = resource;
  // A webhook or an extension API blocks requests until its workload runs.
  if (group === 'admissionregistration.k8s.io' || group === 'apiregistration.k8s.io') return 5;
  if (resource.verbs.length === 0) return 4;
  if (kind.endsWith('RoleBinding')) return 2;
  if (!namespaced && !isCustomKind(resource)) return 0;
  return traitsOf(resource).template ? 3 : 1;
}

/** Throws the first error that releasing the objects would cause, as far as a dry run can know it. */
export async function validateRelease(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  { isChart = false } = {},
): Promise<void> {
  // Helm releases a chart, and ignores the annotations of other tools.
  const [unhonoured] = isChart ? [] : wanted.flatMap(({ manifest }) => unhonouredAnnotations(manifest));
  if (unhonoured) throw unhonoured;
  const dryRun = new ReleaseDryRun(access, {
    objects: wanted.map(({ object }) => object),
    isRollback: false,
  });
  for (const one of wanted) {
    const { manifest, resource, object } = one;
    if (!object.metadata.name)
      throw errorAt(
        manifest.place('metadata.generateName'),
        'only a hook may have a generateName; set metadata.name',
      );
    if (isHook(object)) {
      if (hookStagesOf(object).length === 0) continue;
      // A hook replaces its earlier run, so the fields that cannot change do not matter.
      if (await access.client.get(resource, object.metadata).catch(undefinedIfNotFound)) continue;
    }
    await dryRun.apply(one);
  }
  await planHandOver(access, wanted);
}

/** Applies some objects of the running release again, as far as the data guards allow. */
export async function restoreObjects(
  access: AppAccess,
  wanted: readonly DesiredObject[],
): Promise<AppliedObject[]> {
  return writeSteps(access, await planObjects(access, wanted));
}
