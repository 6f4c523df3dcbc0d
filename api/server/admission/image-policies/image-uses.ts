/** Finds the fields of a task spec that name an image. The spec need not have been validated. */
import { isJsonObject } from '../../../../lib/json.ts';
import { imageOfVolume } from '../../../kinds/tasks/volume-references.ts';

export interface ImageUse {
  /** The path within the spec, such as `containers[0].image`. */
  field: string;
  /** Identifies the container or volume across updates. */
  owner: string;
  /** Undefined for a container that runs the programs of its node. */
  image: string | undefined;
  set(image: string): void;
}

export function imageUses(spec: unknown): ImageUse[] {
  return ['initContainers', 'containers', 'ephemeralContainers', 'volumes'].flatMap((list) => {
    const items = isJsonObject(spec) ? spec[list] : undefined;
    return Array.isArray(items) ? items.flatMap((item, index) => useIn(item, list, index) ?? []) : [];
  });
}

/**
 * Returns a value that differs after an update exactly if the task runs other code. An update can only replace an
 * image or add an ephemeral container.
 */
export function imageListOf({ spec }: { spec?: unknown }): (string | undefined)[] {
  return imageUses(spec).map(({ image }) => image);
}

function useIn(item: unknown, list: string, index: number): ImageUse | undefined {
  if (!isJsonObject(item)) return undefined;
  const place = list === 'volumes' ? imageOfVolume(item) : { source: item, field: 'image', path: 'image' };
  if (!place) return undefined;
  const { source, field, path } = place;
  return {
    field: `${list}[${index}].${path}`,
    owner: JSON.stringify([list, item['name']]),
    image: typeof source[field] === 'string' ? source[field] : undefined,
    set: (pinned) => {
      source[field] = pinned;
    },
  };
}
