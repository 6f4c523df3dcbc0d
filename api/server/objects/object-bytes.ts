/**
 * Defines how objects are encoded in the store: as JSON that starts with apiVersion, kind and metadata. The
 * stored JSON has no resourceVersion, because the store revision serves as the version. On a read, the API
 * server inserts the revision directly into the stored bytes, without parsing or serializing the JSON.
 * view-revision.ts describes one field that can come first.
 */
import { getOrCreate } from '../../../lib/maps.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { apiVersionOf } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Revision } from '../../store/store.ts';
import { withoutViewRevision } from './view-revision.ts';

const metadataOpening = Buffer.from('"metadata":{');
const versionOpening = '"resourceVersion":"';

export type EncodedKind = Pick<AnyKind, 'group' | 'storageVersion' | 'view'>;

/**
 * Converts an object to the kind and API version in which it is stored. For example, a Pod is stored as a Task.
 * A Task has fields that a Pod lacks, and an update must not lose them. They are copied from the currently
 * stored object, which the `before` callback provides.
 */
export function storedForm(
  { group, storageVersion, view }: EncodedKind,
  object: AnyObject,
  before?: () => AnyObject,
): AnyObject {
  const stored = inFieldOrder(view ? view.store(object, before?.()) : object, undefined);
  if (storageVersion !== undefined) stored.apiVersion = apiVersionOf({ group, version: storageVersion });
  return stored;
}

/** Returns a shallow copy that starts with apiVersion, kind and the given metadata.resourceVersion. */
function inFieldOrder(object: AnyObject, resourceVersion: string | undefined): AnyObject {
  const metadata = { resourceVersion, ...object.metadata };
  metadata.resourceVersion = resourceVersion;
  return Object.assign({ apiVersion: '', kind: '', metadata }, object, { metadata }) as AnyObject;
}

/** Serializes an object for the store. */
export function encodeObject(kind: EncodedKind, object: AnyObject): Buffer {
  return Buffer.from(JSON.stringify(storedForm(kind, object)));
}

/** Serializes an object for clients. The buffer may be part of Node's buffer pool unless `isKept` is set. */
export function encodeAtRevision(object: AnyObject, revision: Revision, isKept = true): Buffer {
  const json = storedJson(inFieldOrder(object, String(revision)));
  return isKept ? unpooled(json) : Buffer.from(json);
}

const placeholder = '"managedFields":0';
/** The JSON of the `managedFields` that were serialized last. Several forms and versions of an object share them. */
const fieldsJson = new WeakMap<object, string>();

/**
 * Like `JSON.stringify`, for a result of `storedForm`. `managedFields` are half of the work for a Pod, so they are
 * serialized once. They must not be modified afterwards.
 */
export function storedJson(object: AnyObject): string {
  const { metadata } = object;
  const { managedFields } = metadata;
  if (!managedFields) return JSON.stringify(object);
  (metadata as { managedFields: unknown }).managedFields = 0;
  const json = JSON.stringify(object);
  metadata.managedFields = managedFields;
  const at = json.indexOf(placeholder) + placeholder.length - 1;
  // A custom resource can have such a field of its own.
  if (json.includes(placeholder, at)) return JSON.stringify(object);
  const fields = getOrCreate(fieldsJson, managedFields, () => JSON.stringify(managedFields));
  return json.slice(0, at) + fields + json.slice(at + 1);
}

/** Serializes an object into a buffer that may be kept for long, and so is not part of Node's buffer pool. */
export function jsonBuffer(object: object): Buffer {
  return unpooled(JSON.stringify(object));
}

function unpooled(json: string): Buffer {
  const bytes = Buffer.allocUnsafeSlow(Buffer.byteLength(json));
  bytes.write(json);
  return bytes;
}

/**
 * Inserts the resourceVersion into an object's stored JSON. The returned buffer does not come from Node's
 * shared buffer pool, where one small, long-lived buffer would keep a whole 8 KiB block in memory.
 */
export function withRevision(value: Buffer, revision: Revision): Buffer {
  const stored = withoutViewRevision(value);
  const at = stored.indexOf(metadataOpening) + metadataOpening.length;
  return splice(stored, { at, remove: 0, insert: versionField(revision) });
}

export function lengthWithRevision(stored: Buffer, revision: Revision): number {
  return withoutViewRevision(stored).length + versionField(revision).length;
}

function versionField(revision: Revision): string {
  return `${versionOpening}${revision}",`;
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
