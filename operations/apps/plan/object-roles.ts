/** Says how a release treats an object: as settings that it may write again, or as work that runs once. Pure functions. */
import { hasDeletePolicy, runsInRelease } from '../../../api/kinds/applications/sync-annotations.ts';
import { isCustomKind, traitsOf } from '../../../api/kinds/names.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { isHook } from '../../../controllers/applications/remove-objects.ts';
import { isGantryJob } from '../../apply/job-order.ts';
import type { DesiredObject } from '../../apply/manifest-objects.ts';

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

/** Returns whether the object is a hook that only holds settings and outlasts its release, such as a ConfigMap. */
export function isLastingHook(object: AnyObject): boolean {
  const holdsSettings = traitsOf(object).holds === 'settings' && !isRun({ object }) && !isCustomKind(object);
  return holdsSettings && runsInRelease(object) && !hasDeletePolicy(object, 'HookSucceeded');
}
