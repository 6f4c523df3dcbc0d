/**
 * Describes any object: its metadata, then its spec and status field by field. Used for kinds without their
 * own describer.
 */
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import { secretSizes } from '../../operations/objects/secret-sizes.ts';
import { type Entry, line, optionalSection, pairs, timestampWithAge } from './outline.ts';

/** Returns the metadata lines with which `gantry describe` starts its output for every object. */
export function metadataEntries({ kind, metadata }: KubeObject, nowMs: number): Entry[] {
  const owner = metadata.ownerReferences?.find(({ controller }) => controller);
  return [
    ...line('Name', metadata.name),
    ...line('Namespace', metadata.namespace),
    ...(['Job', 'Task', 'Node'].includes(kind) ? [] : line('Kind', kind)),
    ...pairs('Labels', metadata.labels),
    ...pairs('Annotations', withoutLastApplied(metadata.annotations)),
    ...line('Created', timestampWithAge(metadata.creationTimestamp, nowMs)),
    ...line('Deleting since', timestampWithAge(metadata.deletionTimestamp, nowMs)),
    ...line('Finalizers', metadata.deletionTimestamp ? metadata.finalizers?.join(', ') : undefined),
    ...line('Controlled by', owner && `${owner.kind}/${owner.name}`),
  ];
}

function withoutLastApplied(annotations: Record<string, string> = {}): Record<string, string> {
  const { 'kubectl.kubernetes.io/last-applied-configuration': _lastApplied, ...others } = annotations;
  return others;
}

export function describeAny(object: AnyObject, nowMs: number): Entry[] {
  const { apiVersion, kind, metadata: _metadata, ...fields } = object;
  const shown = kind === 'Secret' ? { ...fields, data: secretSizes(fields['data']) } : fields;
  return [...metadataEntries(object, nowMs), ...line('API version', apiVersion), ...valueEntries(shown)];
}

/**
 * Returns the `describe` output for each field of `value`. Each field is labeled with its name in the API.
 */
export function valueEntries(value: Record<string, unknown>): Entry[] {
  return Object.entries(value).flatMap(([key, field]) => fieldEntries(key, field));
}

function fieldEntries(key: string, value: unknown): Entry[] {
  if (value === null || value === undefined) return [];
  if (Array.isArray(value)) return listEntries(key, value);
  if (typeof value !== 'object') return line(key, String(value));
  return optionalSection(key, valueEntries(value as Record<string, unknown>));
}

function listEntries(key: string, items: readonly unknown[]): Entry[] {
  if (items.length === 0) return [];
  if (items.every((item) => typeof item !== 'object' || item === null))
    return [{ key, value: items.map((item) => String(item)) }];
  const named = items.flatMap((item, index) => fieldEntries(itemName(item, index), item));
  return optionalSection(key, named);
}

function itemName(item: unknown, index: number): string {
  const { name, type, key } = (item ?? {}) as Record<string, unknown>;
  const word = [name, type, key].find((candidate) => typeof candidate === 'string');
  return typeof word === 'string' ? word : `item ${index + 1}`;
}
