/**
 * Defines how objects are encoded in the store: as JSON that starts with apiVersion, kind and metadata. The
 * stored JSON has no resourceVersion, because the store revision serves as the version. On a read, the API
 * server inserts the revision directly into the stored bytes, without parsing or serializing the JSON.
 */
import type { AnyKind } from '../../kinds/define-kind.ts';
import { apiVersionOf } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Revision } from '../../store/store.ts';

const metadataOpening = '"metadata":{';
const versionOpening = '"resourceVersion":"';

/**
 * Serializes an object for the store, after converting it to the kind and API version in which it is stored.
 * For example, a Pod is stored as a Task. A Task has fields that a Pod lacks, and an update must not lose
 * them. They are copied from the currently stored object, which the `before` callback provides.
 */
export function encodeObject(
  { group, storageVersion, view }: Pick<AnyKind, 'group' | 'storageVersion' | 'view'>,
  object: AnyObject,
  before?: () => AnyObject,
): Buffer {
  const stored = view ? view.store(object, before?.()) : object;
  const { apiVersion: given, kind, metadata, ...rest } = stored;
  const apiVersion = storageVersion === undefined ? given : apiVersionOf({ group, version: storageVersion });
  const { resourceVersion: _version, ...storedMetadata } = metadata;
  return Buffer.from(JSON.stringify({ apiVersion, kind, metadata: storedMetadata, ...rest }));
}

/**
 * Inserts the resourceVersion into an object's stored JSON. The returned buffer does not come from Node's
 * shared buffer pool, where one small, long-lived buffer would keep a whole 8 KiB block in memory.
 */
export function withRevision(stored: Buffer, revision: Revision): Buffer {
  const at = stored.indexOf(metadataOpening) + metadataOpening.length;
  return splice(stored, { at, remove: 0, insert: `${versionOpening}${revision}",` });
}

/**
 * Returns the serialized object with a different resourceVersion. This is used when an object is deleted: the
 * object's final state gets the revision of the deletion as its resourceVersion.
 */
export function replaceRevision(wire: Buffer, from: Revision, to: Revision): Buffer {
  const at = wire.indexOf(metadataOpening) + metadataOpening.length + versionOpening.length;
  return splice(wire, { at, remove: String(from).length, insert: String(to) });
}

function splice(
  bytes: Buffer,
  { at, remove, insert }: { at: number; remove: number; insert: string },
): Buffer {
  const result = Buffer.allocUnsafeSlow(bytes.length - remove + insert.length);
  bytes.copy(result, 0, 0, at);
  result.write(insert, at, 'latin1');
  bytes.copy(result, at + insert.length, at + remove);
  return result;
}

/** Returns whether two JSON values are equal, ignoring key order and undefined fields. */
export function sameJson(left: unknown, right: unknown): boolean {
  if (left === right) return true;
  if (typeof left !== 'object' || typeof right !== 'object' || left === null || right === null) return false;
  if (Array.isArray(left) !== Array.isArray(right)) return false;
  if (Array.isArray(left) && left.length !== (right as unknown[]).length) return false;
  const [a, b] = [left as Record<string, unknown>, right as Record<string, unknown>];
  return (
    Object.keys(a).every((key) => sameJson(a[key], Object.hasOwn(b, key) ? b[key] : undefined)) &&
    Object.keys(b).every((key) => b[key] === undefined || Object.hasOwn(a, key))
  );
}
