/** Prepares objects for the browser. Every object that the dashboard sends passes through `shownObject`. */
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { mapValues } from '../../../lib/maps.ts';
import { lineDiff } from '../../../lib/terminal/line-diff.ts';
import { lastAppliedAnnotation } from '../../../operations/apply/three-way-merge.ts';
import { toYaml } from '../../../operations/apply/yaml-text.ts';
import { secretSizes } from '../../../operations/objects/secret-sizes.ts';

type Texts = Record<string, string>;

export function isSecret({ apiVersion, kind }: AnyObject): boolean {
  return apiVersion === 'v1' && kind === 'Secret';
}

/**
 * Removes managedFields and the last-applied annotation, and hides a Secret's values. Values that differ from those
 * in `previous` are marked, so that a diff shows them even if their size is the same.
 */
export function shownObject(object: AnyObject, previous?: AnyObject): AnyObject {
  const { managedFields: _fields, annotations: all = {}, ...rest } = object.metadata;
  const { [lastAppliedAnnotation]: _applied, ...own } = all;
  // Hide annotations that look like a copy of the Secret's manifest, which other deployment tools also keep.
  const annotations = isSecret(object)
    ? mapValues(own, (text) => (/\b(data|stringData)"?\s*:/.test(text) ? '<hidden>' : text))
    : own;
  const metadata = Object.keys(annotations).length > 0 ? { ...rest, annotations } : rest;
  if (!isSecret(object) || !object['data']) return { ...object, metadata };
  const before = (previous?.['data'] ?? {}) as Texts;
  const data = mapValues(object['data'] as Texts, (value, key) => {
    const isChanged = Object.hasOwn(before, key) && before[key] !== value;
    return `<hidden, ${secretSizes(value)}${isChanged ? ', changed' : ''}>`;
  });
  return { ...object, metadata, data };
}

/** Returns the part of an object that users write. */
export function editablePart({ status: _status, metadata, ...content }: AnyObject): AnyObject {
  const {
    uid: _uid,
    resourceVersion: _version,
    generation: _generation,
    creationTimestamp: _created,
    ...own
  } = metadata;
  return { ...content, metadata: own } as AnyObject;
}

/** Returns the diff of the editable parts, which is empty if they are the same. */
export function objectDiff(before: AnyObject | undefined, after: AnyObject): string[] {
  const old = before ? toYaml(editablePart(shownObject(before))) : '';
  const next = toYaml(editablePart(shownObject(after, before)));
  return old === next ? [] : lineDiff(old, next);
}
