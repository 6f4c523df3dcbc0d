/** The state of a cluster after a step of a chart, and its fields in a form that two clusters can share. */
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { sameJson } from '../../../lib/json.ts';

/** `failing upgrade` is the moment at which the failing hook runs, and `failed upgrade` follows the rollback from it. */
export type Step =
  'install' | 'upgrade' | 'failing upgrade' | 'failed upgrade' | 'rollback' | 'uninstall' | 'reinstall';

export interface State {
  step: Step;
  timeMs: number;
  /** The objects that are new or changed since the cluster's start, except those that the cluster derives from others. */
  objects: AnyObject[];
  /** The hooks that the step created, in their order, and between them the moment at which it wrote the other objects. */
  hooks: string[];
}

/** The values of an object, by a path such as `spec.ports.0.port`. */
export type Fields = Map<string, unknown>;

export const idOf = ({ kind, metadata: { namespace, name } }: AnyObject): string =>
  [kind, ...(namespace ? [namespace] : []), name].join('/');

export const isHook = ({ metadata }: AnyObject): boolean =>
  metadata.annotations?.['helm.sh/hook'] !== undefined;

export const isHelmRecord = (object: AnyObject): boolean =>
  'type' in object && object.type === 'helm.sh/release.v1';

/** Returns a text such as `1 superseded, 2 deployed`. */
export function revisionsOf({ objects }: State): string {
  return objects
    .filter(isHelmRecord)
    .map(({ metadata: { labels = {} } }) => `${labels['version']} ${labels['status']}`)
    .sort()
    .join(', ');
}

export function fieldsOf(value: unknown, path = '', fields: Fields = new Map()): Fields {
  if (typeof value !== 'object' || value === null) return fields.set(path, value);
  const entries = Object.entries(value);
  if (entries.length === 0) fields.set(path, Array.isArray(value) ? '[]' : '{}');
  for (const [key, item] of entries) fieldsOf(item, path === '' ? key : `${path}.${key}`, fields);
  return fields;
}

export function differingPaths(left: Fields, right: Fields): string[] {
  return [...new Set([...left.keys(), ...right.keys()])].filter(
    (path) => !sameJson(left.get(path), right.get(path)),
  );
}
