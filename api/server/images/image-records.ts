/** Reads and writes the StoredImage of a repository, and passes a pushed image to the tasks that wait for it. */
import type { AnyKind } from '../../kinds/define-kind.ts';
import { imagePinsOf } from '../../kinds/images/image-pins.ts';
import { storedImageName } from '../../kinds/images/image-versions.ts';
import { type ImageVersion, maxVersions, type StoredImage } from '../../kinds/images/stored-image.ts';
import { apiVersionOf, names } from '../../kinds/names.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { currentPin, setImagePins } from '../admission/stored-images.ts';
import type { Backend } from '../call.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { stampObject } from '../objects/object-lifecycle.ts';
import { validateObject } from '../objects/object-validation.ts';
import type { User } from '../user.ts';
import type { Repository } from './registry-protocol.ts';

export function versionsOf(
  { cache }: Backend,
  { namespace, repository }: Repository,
): ImageVersion[] | undefined {
  const key = `${namespace}/${storedImageName(repository)}`;
  return cache.kind(names.StoredImage).get(key)?.parse<StoredImage>().versions;
}

/** Creates the StoredImage if necessary. The write counts against the namespace's storage limit. */
export async function changeVersions(
  backend: Backend,
  { namespace, repository, user }: Repository & { user: User },
  change: (versions: ImageVersion[]) => ImageVersion[],
): Promise<void> {
  const { objects, clock, random } = backend;
  const served = servedKind(backend, names.StoredImage);
  const { kind } = served;
  const name = storedImageName(repository);
  const changed = (image: AnyObject): AnyObject => {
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
  const options = { dryRun: false, user };
  if (!versionsOf(backend, { namespace, repository })) {
    const metadata = { namespace, name };
    const image = changed({
      apiVersion: apiVersionOf(kind),
      kind: kind.kind,
      metadata,
      repository,
      versions: [],
    });
    stampObject(image, { nowMs: clock.now(), random });
    try {
      await objects.create(kind, image, options);
      return;
    } catch (error) {
      if (!hasReason(error, 'AlreadyExists')) throw error;
    }
  }
  await objects.change(
    kind,
    `${namespace}/${name}`,
    (current) => ({ type: 'put', object: changed(current.parse()) }),
    options,
  );
}

/** Pins the version in tasks that were created before it was pushed, and have not got an image of its name. */
export async function pinWaitingTasks(backend: Backend, namespace: string, digest: string): Promise<void> {
  const { cache, objects } = backend;
  await cache.waitUntilCurrent();
  const pinned = (cached: CachedObject): AnyObject | undefined => {
    const hasFailedPull = ['"ErrImage', '"ImagePullBackOff"'].some((reason) => cached.bytes.includes(reason));
    if (!hasFailedPull && !cached.bytes.includes('"phase":"Pending"')) return undefined;
    const task = cached.parse<AnyObject>();
    const pins = imagePinsOf(task.metadata);
    let isChanged = false;
    setImagePins(task, (image) => {
      const [old, current] = [pins.get(image), currentPin(cache, namespace, image)];
      if (current?.digest !== digest || (old?.digest !== undefined && !hasFailedPull)) return old;
      isChanged = true;
      return current;
    });
    return isChanged ? task : undefined;
  };
  const { kind } = servedKind(backend, names.Task);
  for (const { key } of [...cache.kind(kind).list({ namespace })].filter(pinned))
    try {
      await objects.change(kind, key, (task) => ({ type: 'put', object: pinned(task) ?? task.parse() }), {
        dryRun: false,
      });
    } catch (error) {
      if (!hasReason(error, 'NotFound')) throw error;
    }
}

function servedKind(
  { kinds }: Backend,
  { group, version, plural }: Pick<AnyKind, 'group' | 'version' | 'plural'>,
): ServedKind {
  return kinds.byPlural(group, version, plural)!;
}
