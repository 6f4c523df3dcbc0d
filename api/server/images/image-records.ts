/** Reads and writes the StoredImage of a repository, and passes a pushed image to the tasks that wait for it. */

import type { AnyKind } from '../../kinds/define-kind.ts';
import { imagePinsOf } from '../../kinds/images/image-pins.ts';
import { storedImageName } from '../../kinds/images/image-versions.ts';
import { type ImageVersion, maxVersions, type StoredImage } from '../../kinds/images/stored-image.ts';
import { apiVersionOf, names } from '../../kinds/names.ts';
import { containerStatusesOf } from '../../kinds/tasks/container-health.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { reviewOf } from '../admission/reviews/review.ts';
import { currentPin, setImagePins } from '../admission/stored-images.ts';
import type { Backend, Call } from '../call.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { stampObject } from '../objects/object-lifecycle.ts';
import { validateObject } from '../objects/object-validation.ts';
import type { User } from '../user.ts';
import type { Change } from '../writes/proposal.ts';
import type { Repository } from './registry-protocol.ts';

export function versionsOf(
  { cache }: Backend,
  { namespace, repository }: Repository,
): ImageVersion[] | undefined {
  const key = `${namespace}/${storedImageName(repository)}`;
  return cache.kind(names.StoredImage).get(key)?.parse<StoredImage>().versions;
}

/**
 * Creates the StoredImage if necessary. The write counts against the namespace's quotas and storage limit. With `isMirror`,
 * a new StoredImage is marked as a mirror, and an existing one without that mark causes ApiError Conflict.
 */
export async function changeVersions(
  backend: Backend,
  { namespace, repository, user, isMirror }: Repository & { user: User; isMirror?: boolean },
  change: (versions: ImageVersion[]) => ImageVersion[],
): Promise<void> {
  const { objects, quotas, clock, random } = backend;
  const served = servedKind(backend, names.StoredImage);
  const { kind } = served;
  const name = storedImageName(repository);
  const changed = (image: AnyObject): AnyObject => {
    if (isMirror && !image['mirror'])
      throw new ApiError(
        'Conflict',
        `the namespace stores its own image ${repository}, which a copy does not replace`,
      );
    const versions = change((image as StoredImage).versions);
    if (versions.length > maxVersions)
      throw new ApiError(
        'Forbidden',
        `image ${repository} has ${maxVersions} versions, which is the limit; remove some with 'gantry image prune --stored' or 'gantry image delete'`,
      );
    const next = { ...image, versions };
    validateObject(served, next);
    return next;
  };
  const key = `${namespace}/${name}`;
  const metadata = { namespace, name };
  const empty = { apiVersion: apiVersionOf(kind), kind: kind.kind, metadata, repository, versions: [] };
  if (!backend.cache.kind(kind).get(key)) {
    const object = changed(isMirror ? { ...empty, mirror: true } : empty);
    stampObject(object, { nowMs: clock.now(), random });
    try {
      await quotas.keep({ kind, object }, (guard) =>
        objects.create(kind, object, { dryRun: false, user, guard }),
      );
      return;
    } catch (error) {
      if (!hasReason(error, 'AlreadyExists')) throw error;
    }
  }
  // The quota guard runs after `decide`, and reads from here the object that `decide` last saw.
  const update = { kind, old: empty as AnyObject, object: empty as AnyObject };
  const decide = (current: CachedObject): Change => {
    update.old = current.parse();
    update.object = changed(current.parse());
    return { type: 'put', object: update.object };
  };
  await quotas.keep(update, (guard) => objects.change(kind, key, decide, { dryRun: false, user, guard }));
}

/**
 * Sets the pushed image's digest in tasks that were created before the push, and are still waiting for that image.
 * Admission policies and validating webhooks see each change as an update by the user who pushed.
 */
export async function pinWaitingTasks(
  { backend, user, request, namespace }: Pick<Call, 'backend' | 'user' | 'request'> & { namespace: string },
  digest: string,
): Promise<void> {
  const { cache, objects, logger } = backend;
  await cache.waitUntilCurrent();
  const pinned = (cached: CachedObject): AnyObject | undefined => {
    const hasFailedPull = ['"ErrImage', '"ImagePullBackOff"'].some((reason) => cached.bytes.includes(reason));
    if (!hasFailedPull && !cached.bytes.includes('"phase":"Pending"')) return undefined;
    const task = cached.parse<AnyObject>();
    const pins = imagePinsOf(task.metadata);
    let isChanged = false;
    setImagePins(task, (image) => {
      const [old, current] = [pins.get(image), currentPin(cache, namespace, image)];
      const isWaiting = (old?.digest === undefined || hasFailedPull) && !hasStarted(task as Task, image);
      if (current?.digest !== digest || !isWaiting) return old;
      isChanged = true;
      return current;
    });
    return isChanged ? task : undefined;
  };
  const served = servedKind(backend, names.Task);
  const { group, version, plural: resource } = served.kind;
  const decide = async (cached: CachedObject): Promise<Change> => {
    const [old, next] = [cached.parse<AnyObject>(), pinned(cached)];
    const call: Call = {
      backend,
      served,
      user,
      request,
      verb: 'update',
      path: { type: 'resource', group, version, resource, namespace, name: old.metadata.name },
      query: new URLSearchParams(),
      warnings: [],
      audit: { dryRun: false, annotations: {} },
    };
    try {
      if (next) await reviewOf(call, 'UPDATE')?.check(next, old);
      return { type: 'put', object: next ?? old };
    } catch (error) {
      logger.warn({ task: cached.key, err: error }, 'admission refused a pushed image for a waiting task');
      return { type: 'put', object: old };
    }
  };
  for (const { key } of [...cache.kind(served.kind).list({ namespace })].filter(pinned))
    await objects.changeAfter(served.kind, key, decide, { dryRun: false }).catch(undefinedIfNotFound);
}

/** Returns whether one of the task's containers already runs or ran the image. */
function hasStarted({ spec, status }: Task, image: string): boolean {
  const users = [...(spec.initContainers ?? []), ...spec.containers].filter((each) => each.image === image);
  return containerStatusesOf({ status }).some(
    ({ name, state }) =>
      users.some((each) => each.name === name) &&
      (state?.running || state?.terminated || state?.waiting?.reason === 'CrashLoopBackOff'),
  );
}

export function servedKind(
  { kinds }: Backend,
  { group, version, plural }: Pick<AnyKind, 'group' | 'version' | 'plural'>,
): ServedKind {
  return kinds.byPlural(group, version, plural)!;
}
