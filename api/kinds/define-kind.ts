/**
 * The definition of an API kind: its names, schema, table columns and strategy. The strategy is a set of
 * hooks, such as defaulting and validation. The TypeScript type, validation, defaults, OpenAPI and `explain`
 * are all derived from the one schema. The API server treats built-in and custom kinds alike.
 */
import type { TSchema } from 'typebox';
import type { Cause } from '../meta/api-error.ts';
import type { FieldRequirement } from '../meta/field-selector.ts';
import type { AnyObject, KubeObject, ObjectMeta } from '../meta/object-meta.ts';
import type { KindNames } from './names.ts';

/** A column of `kubectl get`. `priority` 0 is always shown, 1 only with `-o wide`. */
export interface Column<T> {
  name: string;
  type: 'string' | 'integer' | 'number' | 'boolean' | 'date';
  format?: 'name';
  description: string;
  priority?: 0 | 1;
  /**
   * Returns the cell value. `date` columns return an RFC 3339 time, shown as an age. `nowMs` is the server's
   * current time.
   */
  cell: (object: T, nowMs: number) => string | number | boolean | null | undefined;
}

export function textColumn<T>(name: string, description: string, cell: Column<T>['cell']): Column<T> {
  return { name, type: 'string', description, cell };
}

export function integerColumn<T>(name: string, description: string, cell: Column<T>['cell']): Column<T> {
  return { name, type: 'integer', description, cell };
}

export function dateColumn<T>(name: string, description: string, cell: Column<T>['cell']): Column<T> {
  return { name, type: 'date', description, cell };
}

/** Returns a Status column that shows the phase, or Terminating once the object is being deleted. */
export function phaseColumn(description: string): Column<KubeObject & { status: { phase?: string } }> {
  return textColumn('Status', description, ({ metadata, status }) =>
    metadata.deletionTimestamp ? 'Terminating' : status.phase,
  );
}

/** Shows the column only with `-o wide`. */
export function wideOnly<T>(column: Column<T>): Column<T> {
  return { ...column, priority: 1 };
}

/** The Name column, which comes first in an object's `kubectl get` table. */
export const nameColumn: Column<{ metadata: ObjectMeta }> = {
  name: 'Name',
  type: 'string',
  format: 'name',
  description: 'Name of the object.',
  cell: ({ metadata }) => metadata.name,
};

/**
 * The Age column. It comes last in an object's `kubectl get` table, apart from the columns that are shown
 * only with `-o wide`.
 */
export const ageColumn: Column<{ metadata: ObjectMeta }> = {
  name: 'Age',
  type: 'date',
  description: 'The time since the object was created.',
  cell: ({ metadata }) => metadata.creationTimestamp,
};

export interface ScaleSubresource<T> {
  specReplicas: (object: T) => number;
  statusReplicas: (object: T) => number;
  selector: (object: T) => string;
  withReplicas: (object: T, replicas: number) => T;
  /** Returns the reason why this object cannot be scaled, or undefined if it can. */
  refusal?: (object: T) => string | undefined;
}

export interface Claim {
  key: string;
  field: string;
}

export interface Strategy<T> {
  /** Returns the validation error for a name, if any. By default names must be DNS-1123 subdomains. */
  nameError?: (name: string) => string | undefined;
  /**
   * Sets defaults that depend on other fields or, on updates, on the previous object (`old`). Runs after the
   * schema's defaults, and mutates `draft`.
   */
  applyDefaults?: (draft: T, old?: T) => void;
  /**
   * Called once a new object has been assigned its UID. Sets the fields that depend on the UID. Mutates
   * `draft`.
   */
  identify?: (draft: T) => void;
  /**
   * Checks the validation rules that involve several fields. On an update, `old` is the previous object, so
   * that immutable fields and allowed transitions can be checked.
   */
  validate?: (object: T, old?: T) => Cause[];
  /** Returns warnings about likely mistakes in a valid object. Warnings do not prevent the write. */
  warnings?: (object: T) => string[];
  /** An annotation that `applyDefaults` strips from a new object, but that a create keeps once admission checked it. */
  admittedAnnotation?: string;
  /** Whether a request that creates an object may set its status. */
  keepsInitialStatus?: true;
  /** Like `applyDefaults`, for writes to the status subresource. */
  applyStatusDefaults?: (draft: T) => void;
  /** Validates writes to the status subresource, such as phase transitions. */
  validateStatus?: (object: T, old: T) => Cause[];
  /** Whether a write to the status subresource can also change labels. */
  statusWritesLabels?: true;
  /** Whether objects get any of the `stateAnnotations`, which only Gantry's own clients and kubectl see. */
  hasStateAnnotations?: true;
  /** Top-level fields, besides metadata and status, whose changes do not increment `generation`. */
  fieldsOutsideGeneration?: readonly string[];
  /** Returns the labels or annotations whose changes increment `generation` too. */
  metadataInGeneration?: (metadata: ObjectMeta) => object;
  /**
   * Returns the fields of `spec` that are too large to be recorded in managedFields. Server-side apply replaces
   * such a field as a whole, and never reports a conflict for it.
   */
  untrackedSpecFields?: (object: T) => string[];
  /** Whether updates leave the spec as it is. No field manager then owns a part of it. */
  ignoresSpecUpdates?: true;
  /**
   * Returns the grace period for deleting the object, in seconds. During this period, the node agent stops
   * the workload. The agent then deletes the object again with gracePeriodSeconds 0, which completes the
   * deletion. If the grace period is 0 or undefined, the object is removed immediately.
   */
  gracePeriodSeconds?: (object: T) => number;
  /**
   * Called for each request to delete an object. It may, for example, set the object's phase, or add a finalizer.
   * Mutates `object`. `old` is the stored object.
   */
  beginDeletion?: (object: T, old: T) => void;
  /** Called if the request that begins a deletion gives a cause. Mutates `object`. */
  recordCause?: (
    object: T,
    cause: string,
    find: (kind: KindNames, key: string) => AnyObject | undefined,
  ) => void;
  /**
   * Returns the cluster-wide resources that the object holds exclusively, such as IP addresses. In each
   * entry, `key` identifies the resource, and `field` is the field of the object that specifies it. The
   * resources are acquired and released in the same transaction that writes the object.
   */
  claims?: (object: T) => Claim[];
  /** A kind whose object of the same name is removed together with this one, whatever its finalizers. */
  removesWith?: KindNames;
  /** The number of seconds after which objects of this kind expire. Used for events. */
  ttlSeconds?: number;
}

/**
 * Converts between a kind that is served but not stored, such as Pod, and the stored kind behind it, such as
 * Task. The served kind sets `viewOf` in names.ts. `show` converts a stored object to the served kind, and
 * `store` converts it back. Both functions are pure, and a round trip loses nothing.
 */
export interface View {
  show: (stored: AnyObject) => AnyObject;
  /**
   * Converts an object that a client wrote into the kind that is stored, for example a Pod into a Task.
   * `before` is the stored object that the write replaces. Fields that exist only in the stored kind are
   * copied from `before`. With `isDraft`, `before` is a new object that admission is still changing.
   */
  store: (shown: AnyObject, before?: AnyObject, options?: { isDraft: boolean }) => AnyObject;
}

export interface KindDefinition<T extends KubeObject = KubeObject> extends KindNames {
  description: string;
  schema: TSchema;
  columns: readonly Column<T>[];
  /**
   * The fields usable in field selectors, besides metadata.name and metadata.namespace. Values must be
   * strings or undefined.
   */
  selectableFields?: Readonly<Record<string, (object: T) => string | undefined>>;
  /** Rewrites field selector requirements before they are matched, for example to resolve aliases. */
  readSelector?: (requirements: readonly FieldRequirement[]) => readonly FieldRequirement[];
  /**
   * Returns whether an object with these labels only carries data between Gantry's components. Kubernetes has no
   * such objects, so the lists and watches of its clients leave them out.
   */
  isInternal?: (labels: Readonly<Record<string, string>>) => boolean;
  /**
   * Set if this kind is only a view of another, stored kind. For example, each Pod is converted from a stored
   * Task. Field selectors are then evaluated against the stored objects.
   */
  view?: View;
  statusSubresource: boolean;
  /**
   * The API verbs that the kind supports. If unset, it supports all verbs. For example, a kind whose objects
   * are computed rather than stored supports only read verbs.
   */
  verbs?: readonly string[];
  scale?: ScaleSubresource<T>;
  /** For custom kinds, the version in which objects are stored. Defaults to `version`. */
  storageVersion?: string;
  /** For custom kinds, the conversion webhook. If unset, versions differ only in apiVersion. */
  conversion?: ConversionWebhook;
  /**
   * The older API versions of a built-in kind that are still served, newest first. An object is identical in
   * all of these versions, except for its apiVersion field. Unlike the versions of a custom kind, they are
   * not declared in a CustomResourceDefinition.
   */
  earlierVersions?: readonly string[];
  strategy: Strategy<T>;
}

/** A kind definition with its object type erased, as the API server handles it. */
export type AnyKind = KindDefinition<AnyObject>;

/**
 * Converts a kind definition to `AnyKind`, which hides the TypeScript type of the kind's objects. The cast is
 * safe, because the definition's functions only receive objects that have passed the kind's own schema
 * validation.
 */
export function anyKind<T extends KubeObject>(kind: KindDefinition<T>): AnyKind {
  return kind as unknown as AnyKind;
}

type KindDeclaration<T extends KubeObject> = Omit<KindDefinition<T>, 'description' | 'statusSubresource'> & {
  /** Defaults to the description of the schema. */
  description?: string;
};

/** Defines a built-in kind. The kind has a status subresource if its schema has a status. */
export function defineKind<T extends KubeObject>(kind: KindDeclaration<T>): KindDefinition<T> {
  const { description, properties } = kind.schema as { description: string; properties: object };
  return { description, ...kind, statusSubresource: 'status' in properties };
}

/** `spec.conversion.webhook` of a CustomResourceDefinition. */
export interface ConversionWebhook {
  clientConfig: object;
  conversionReviewVersions: readonly string[];
}
