/**
 * An immutable object at one revision, as held by the watch cache and the verb handlers. It stores the
 * serialized JSON, and lazily parses the labels and fields that selectors need.
 */
import type { AnyKind, View } from '../../kinds/define-kind.ts';
import { apiVersionOf } from '../../kinds/names.ts';
import { type AnyObject, type KubeObject, splitKey } from '../../meta/object-meta.ts';
import type { KeyValue, Revision } from '../../store/store.ts';
import type { JsonSchema } from '../schema/json-schema.ts';
import { withDefaults } from '../schema/schema-defaults.ts';
import { pruneUnknownFields } from '../schema/unknown-fields.ts';
import { encodeObject, replaceRevision, withRevision } from './object-bytes.ts';

interface SelectableMeta {
  kind: AnyKind;
  labels: Readonly<Record<string, string>>;
  fields: Readonly<Record<string, string | undefined>>;
}

/** Derives a value from an object. The result is cached and must not be modified. */
type Reader<T> = (object: AnyObject) => T;

/**
 * Saves the watch cache from parsing JSON that this server has just serialized. The watch cache needs each
 * object's labels and selectable fields to evaluate selectors. A write leaves them in this map, keyed by the
 * buffer that holds the object's JSON.
 */
const described = new WeakMap<Buffer, readonly SelectableMeta[]>();

/**
 * Remembers the labels and fields of `object` that selectors can match on. Call it before storing `value`,
 * the serialized object. The watch cache then does not have to parse `value` to get them.
 */
export function describeValue(value: Buffer, object: AnyObject, kinds: readonly AnyKind[]): void {
  const metas = kinds.filter(({ view }) => !view).map((kind) => readMeta(kind, object));
  if (metas.length > 0) described.set(value, metas);
}

export class CachedObject {
  /** The object's key: `namespace/name`, or `name` for a cluster-scoped object. */
  readonly key: string;
  readonly revision: Revision;
  /** The serialized JSON, including the resourceVersion. */
  readonly bytes: Buffer;
  /**
   * This object's labels and selectable fields, cached so that matching a selector does not have to parse the
   * JSON.
   *
   * The list has one entry for each kind or API version in which the object was recently requested, because
   * the fields can differ between them. For example, one stored object is served both as a Task and as a Pod.
   * A CRD update can also change the fields. The newest entry comes first.
   */
  #metas: readonly SelectableMeta[] = [];
  #facts: Map<Reader<unknown>, unknown> | undefined;
  /**
   * The kind and API version that the stored JSON is known to conform to. A request for that version gets the
   * JSON as is, without conversion, pruning or defaulting. Used only for custom resources.
   */
  #fits: AnyKind | undefined;

  constructor(key: string, revision: Revision, bytes: Buffer) {
    this.key = key;
    this.revision = revision;
    this.bytes = bytes;
  }

  static fromStore(
    key: string,
    { value, modRevision }: Pick<KeyValue, 'value' | 'modRevision'>,
  ): CachedObject {
    const object = new CachedObject(key, modRevision, withRevision(value, modRevision));
    const metas = described.get(value);
    if (metas) object.#metas = metas;
    // The write that produced this JSON left the object's labels and selectable fields in a temporary map, to
    // save parsing. They have now been copied, so delete the map entry. Garbage collection would remove it
    // only when the JSON buffer is freed, and an in-process store can keep that buffer for a long time.
    if (metas) described.delete(value);
    return object;
  }

  /**
   * Returns a copy of this object with `revision` as its resourceVersion. A watch reports this copy as the
   * object's last state if the object is deleted at `revision`.
   */
  atRevision(revision: Revision): CachedObject {
    return new CachedObject(this.key, revision, replaceRevision(this.bytes, this.revision, revision));
  }

  /**
   * Returns the object converted to `kind`, which may be another API version or a kind derived from the
   * stored one (Pod from Task). An object that needs a conversion webhook is returned unchanged; use
   * `VersionConverter` for that case.
   */
  inVersion(kind: AnyKind): CachedObject {
    if (kind.view) return this.#shownBy(kind.view);
    if (kind.conversion && this.storedVersion !== kind.version) return this;
    return kind.storageVersion === undefined || this.#fits === kind ? this : this.#definedBy(kind);
  }

  /**
   * Returns a new copy, which the caller may modify. `T` is the type of the stored kind; it is not checked.
   */
  parse<T extends KubeObject = AnyObject>(): NoInfer<T> {
    return JSON.parse(this.bytes.toString()) as T;
  }

  /**
   * Lists the kinds for which this object has selector data (labels and selectable fields) cached, for
   * example Task and Pod. An update uses the list to precompute that data for the updated object.
   */
  get kinds(): AnyKind[] {
    return this.#metas.map(({ kind }) => kind);
  }

  labels(kind: AnyKind): Readonly<Record<string, string>> {
    return this.#selectable(kind).labels;
  }

  field(kind: AnyKind, field: string): string | undefined {
    if (field === 'metadata.name') return splitKey(this.key).name;
    if (field === 'metadata.namespace') return splitKey(this.key).namespace;
    return this.#selectable(kind).fields[field];
  }

  /** The version part of the object's apiVersion. */
  get storedVersion(): string {
    return this.fact(versionOf);
  }

  /** Whether the object has a deletionTimestamp. */
  get terminating(): boolean {
    return this.fact(isTerminating);
  }

  /**
   * Computes a value from this object once and caches it, so that later calls do not parse the JSON again.
   * `read` is the caller's function that takes the parsed object and computes the value. That function is
   * also the cache key, so pass the same one every time, not a new closure.
   */
  fact<T>(read: Reader<T>): T {
    this.#facts ??= new Map();
    if (!this.#facts.has(read)) this.#facts.set(read, read(this.parse()));
    return this.#facts.get(read) as T;
  }

  #shownBy({ show }: View): CachedObject {
    const shown = encodeObject({ group: '' }, show(this.parse()));
    return new CachedObject(this.key, this.revision, withRevision(shown, this.revision));
  }

  /**
   * Converts a custom resource to the given API version of its kind. The conversion itself only changes
   * apiVersion. However, the schema may have changed since the object was stored, so the function also prunes
   * unknown fields and applies defaults.
   */
  #definedBy(kind: AnyKind): CachedObject {
    const object = this.parse();
    object.apiVersion = apiVersionOf(kind);
    pruneUnknownFields(kind.schema as JsonSchema, object);
    withDefaults(kind.schema as JsonSchema, object);
    const bytes = Buffer.from(JSON.stringify(object));
    if (!bytes.equals(this.bytes)) return new CachedObject(this.key, this.revision, bytes);
    this.#fits = kind;
    return this;
  }

  #selectable(kind: AnyKind): SelectableMeta {
    const known = this.#metas.find((meta) => meta.kind === kind);
    if (known) return known;
    const meta = readMeta(kind, (kind.view ? this : this.inVersion(kind)).parse());
    this.#metas = [meta, ...this.#metas.slice(0, 1)];
    return meta;
  }
}

function versionOf({ apiVersion }: AnyObject): string {
  return apiVersion.slice(apiVersion.indexOf('/') + 1);
}

function isTerminating({ metadata }: AnyObject): boolean {
  return metadata.deletionTimestamp !== undefined;
}

function readMeta(kind: AnyKind, object: AnyObject): SelectableMeta {
  const fields: Record<string, string | undefined> = {};
  for (const [field, read] of Object.entries(kind.selectableFields ?? {})) fields[field] = read(object);
  return { kind, labels: object.metadata.labels ?? {}, fields };
}
