/**
 * The metadata of every API object: TypeMeta, ObjectMeta, and the types built from them.
 *
 * The fields have the same names and meanings as in Kubernetes (meta/v1). All times are RFC 3339 strings in
 * UTC, with whole seconds. `resourceVersion` is an opaque string, never a number.
 */
import { Memo } from '../../lib/memo.ts';

export interface OwnerReference {
  apiVersion: string;
  kind: string;
  name: string;
  uid: string;
  /** True for the one owner that manages this object. */
  controller?: boolean;
  blockOwnerDeletion?: boolean;
}

export interface ManagedFieldsEntry {
  manager?: string;
  operation?: 'Apply' | 'Update';
  apiVersion?: string;
  time?: string;
  fieldsType?: 'FieldsV1';
  fieldsV1?: Record<string, unknown>;
  subresource?: string;
}

export interface ObjectMeta {
  name: string;
  generateName?: string;
  namespace?: string;
  uid?: string;
  resourceVersion?: string;
  /** Counts changes of the spec (everything but metadata and status); starts at 1. */
  generation?: number;
  creationTimestamp?: string;
  /**
   * Set once by the server when deletion is requested. The object is removed after its finalizers are cleared
   * and its grace period ends.
   */
  deletionTimestamp?: string;
  deletionGracePeriodSeconds?: number;
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  ownerReferences?: OwnerReference[];
  finalizers?: string[];
  managedFields?: ManagedFieldsEntry[];
}

// KubeObject must be a type alias, not an interface. An interface has no implicit index signature, so it
// would not be assignable to AnyObject.
export type KubeObject = {
  apiVersion: string;
  kind: string;
  metadata: ObjectMeta;
};

/** An object of any kind, with untyped spec and status. */
export interface AnyObject extends KubeObject {
  spec?: Record<string, unknown>;
  status?: Record<string, unknown>;
  [field: string]: unknown;
}

export interface ListMeta {
  resourceVersion: string;
  continue?: string;
  remainingItemCount?: number;
}

export interface ObjectList<T> {
  apiVersion: string;
  kind: string;
  metadata: ListMeta;
  items: T[];
}

/** One line of a watch stream. */
export type WatchEvent<T> =
  | { type: 'ADDED' | 'MODIFIED' | 'DELETED'; object: T }
  | {
      type: 'BOOKMARK';
      object: {
        apiVersion: string;
        kind: string;
        metadata: Partial<ObjectMeta> & { resourceVersion: string };
      };
    };

/**
 * Returns the key of an object in work queues and indexes: `namespace/name`, or just `name` if it is
 * cluster-scoped.
 */
export function keyOf(object: { metadata: { namespace?: string; name: string } }): string {
  const { namespace, name } = object.metadata;
  return namespace === undefined || namespace === '' ? name : `${namespace}/${name}`;
}

export function splitKey(key: string): { namespace?: string; name: string } {
  const slash = key.indexOf('/');
  return slash < 0 ? { name: key } : { namespace: key.slice(0, slash), name: key.slice(slash + 1) };
}

/** Returns the object's owner reference that has `controller: true`, or undefined if there is none. */
export function controllerOf(object: KubeObject): OwnerReference | undefined {
  return object.metadata.ownerReferences?.find((owner) => owner.controller === true);
}

export function ownerReference(owner: KubeObject): OwnerReference {
  return {
    apiVersion: owner.apiVersion,
    kind: owner.kind,
    name: owner.metadata.name,
    uid: owner.metadata.uid ?? '',
    controller: true,
    blockOwnerDeletion: true,
  };
}

/** Formats a time like metav1.Time in Kubernetes: RFC 3339, in UTC, with whole seconds. */
export function timestamp(epochMs: number): string {
  return timestamps.get(Math.floor(epochMs / 1000), timestampOf);
}

/** Formats a time for use in file names, such as `20300101T000000Z`. */
export function compactTimestamp(epochMs: number): string {
  return timestamp(epochMs).replace(/[-:]/g, '');
}

const timestamps = new Memo<number, string>(100);

function timestampOf(epochSeconds: number): string {
  return `${new Date(epochSeconds * 1000).toISOString().slice(0, 19)}Z`;
}

/** Formats a time like metav1.MicroTime in Kubernetes, which Leases use: RFC 3339 with microseconds. */
export function microTimestamp(epochMs: number): string {
  return `${new Date(epochMs).toISOString().slice(0, -1)}000Z`;
}

/**
 * Adds the finalizer if it is missing, for example because an update removed it. Does nothing if the object
 * is being deleted.
 */
export function keepFinalizer(metadata: ObjectMeta, finalizer: string): void {
  const { deletionTimestamp, finalizers = [] } = metadata;
  if (deletionTimestamp === undefined && !finalizers.includes(finalizer))
    metadata.finalizers = [...finalizers, finalizer];
}

export function uidOf({ metadata }: KubeObject): string | undefined {
  return metadata.uid;
}

export function withoutFinalizer<T extends KubeObject>(object: T, finalizer: string): T {
  const { finalizers = [], ...metadata } = object.metadata;
  const kept = finalizers.filter((name) => name !== finalizer);
  return { ...object, metadata: kept.length > 0 ? { ...metadata, finalizers: kept } : metadata };
}
