/** Finds the fields of a task spec that name an image. The spec need not have been validated. */
import { isJsonObject } from '../../../../lib/json.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';

export interface ImageUse {
  /** The path within the spec, such as `containers[0].image`. */
  field: string;
  /** Identifies the container or volume across updates. */
  owner: string;
  image: string;
  set(image: string): void;
}

export function imageUses(spec: unknown): ImageUse[] {
  return ['initContainers', 'containers', 'ephemeralContainers', 'volumes'].flatMap((list) => {
    const items = isJsonObject(spec) ? spec[list] : undefined;
    return Array.isArray(items) ? items.flatMap((item, index) => useIn(item, list, index) ?? []) : [];
  });
}

function useIn(item: unknown, list: string, index: number): ImageUse | undefined {
  if (!isJsonObject(item)) return undefined;
  const [holder, key, path] =
    list === 'volumes' ? [item['image'], 'reference', 'image.reference'] : [item, 'image', 'image'];
  if (!isJsonObject(holder) || typeof holder[key] !== 'string') return undefined;
  return {
    field: `${list}[${index}].${path}`,
    owner: JSON.stringify([list, item['name']]),
    image: holder[key],
    set: (image) => {
      holder[key] = image;
    },
  };
}

/** Keeps a task's digests when its manifest is applied again, so that no container restarts. Mutates `proposed`. */
export function keepPinnedDigests(proposed: AnyObject, old: AnyObject): void {
  const before = new Map(imageUses(old.spec).map(({ owner, image }) => [owner, image]));
  for (const use of imageUses(proposed.spec)) {
    const pinned = before.get(use.owner);
    if (pinned?.startsWith(`${use.image}@`)) use.set(pinned);
  }
}
