/**
 * Resolves a task's image names to the stored images of its namespace, and records the digests in an annotation.
 *
 * Invariant: a client cannot set the annotation. A task keeps its digests when a tag moves.
 */
import { type ImagePin, imagePinsAnnotation, imagePinsOf } from '../../kinds/images/image-pins.ts';
import { findVersion, storedImageName } from '../../kinds/images/image-versions.ts';
import { repositoryOf } from '../../kinds/images/registry-names.ts';
import type { StoredImage } from '../../kinds/images/stored-image.ts';
import { names } from '../../kinds/names.ts';
import { parseReference } from '../../kinds/tasks/image-reference.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { imageOfVolume } from '../../kinds/tasks/volume-references.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

export function admitStoredImages({ backend: { cache } }: Call, task: AnyObject, old?: AnyObject): void {
  if (cache.kind(names.StoredImage).size === 0 && !hasPins(task) && !hasPins(old)) return;
  const [known, pins] = [old ? imagesOf(old) : [], imagePinsOf(old?.metadata ?? {})];
  const { namespace = '' } = task.metadata;
  setImagePins(task, (image) =>
    known.includes(image) ? pins.get(image) : currentPin(cache, namespace, image),
  );
}

export function setImagePins(task: AnyObject, pinOf: (image: string) => ImagePin | undefined): void {
  const pins = imagesOf(task)
    .map((image) => [image, pinOf(image)])
    .filter(([, pin]) => pin);
  if (pins.length === 0 && !hasPins(task)) return;
  const { [imagePinsAnnotation]: _given, ...others } = task.metadata.annotations ?? {};
  task.metadata.annotations =
    pins.length === 0
      ? others
      : { ...others, [imagePinsAnnotation]: JSON.stringify(Object.fromEntries(pins)) };
}

/** Returns undefined if nodes should pull the image from the registry that its name refers to. */
export function currentPin(cache: WatchCache, namespace: string, image: string): ImagePin | undefined {
  const name = parseReference(image);
  if (!name) return undefined;
  const key = `${namespace}/${storedImageName(repositoryOf(name))}`;
  const stored = cache.kind(names.StoredImage).get(key)?.fact(asStoredImage);
  const namespaceUid = stored && namespaceUidOf(cache, namespace);
  if (!stored || namespaceUid === undefined) return undefined;
  const version = findVersion(stored.versions, name.digest ?? name.tag);
  if (version) return { namespaceUid, digest: version.digest };
  return stored.mirror ? undefined : { namespaceUid };
}

export function namespaceUidOf(cache: WatchCache, namespace: string): string | undefined {
  return cache.kind(names.Namespace).get(namespace)?.parse<AnyObject>().metadata.uid;
}

const asStoredImage = (object: AnyObject): StoredImage => object as StoredImage;

function hasPins(task: AnyObject | undefined): boolean {
  return task?.metadata.annotations?.[imagePinsAnnotation] !== undefined;
}

function imagesOf(task: AnyObject): string[] {
  const { initContainers = [], containers, ephemeralContainers = [], volumes = [] } = (task as Task).spec;
  return [
    ...[...initContainers, ...containers, ...ephemeralContainers].flatMap(({ image }) => image ?? []),
    ...volumes.flatMap((volume) => imageOfVolume(volume)?.reference ?? []),
  ];
}
