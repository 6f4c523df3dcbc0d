/**
 * An immutable object at one revision, as held by the watch cache and the verb handlers. It stores the
 * serialized JSON, and lazily parses the labels and fields that selectors need.
 *
 * An object is mostly used just after it was written, so small caches keep its parsed and converted forms for a
 * while (design 0092). They never change a result, and are therefore safe as module-level variables.
 */

import { SizedCache } from '../../../lib/sized-cache.ts';
import type { AnyKind, View } from '../../kinds/define-kind.ts';
import { apiVersionOf } from '../../kinds/names.ts';
import { type AnyObject, type KubeObject, keyOf, splitKey } from '../../meta/object-meta.ts';
import type { KeyValue, Revision } from '../../store/store.ts';
import type { JsonSchema } from '../schema/json-schema.ts';
import { withDefaults } from '../schema/schema-defaults.ts';
import { pruneUnknownFields } from '../schema/unknown-fields.ts';
import {
  type EncodedKind,
  encodeAtRevision,
  jsonBuffer,
  replaceRevision,
  storedForm,
  storedJson,
  withRevision,
} from './object-bytes.ts';
import { viewRevisionOf, withViewRevision } from './view-revision.ts';

interface SelectableMeta {
  kind: AnyKind;
  labels: Readonly<Record<string, string>>;
  fields: Readonly<Record<string, string | undefined>>;
}

/** Derives a value from an object. It must not modify the object, and callers must not modify the value. */
type Reader<T> = (object: AnyObject) => T;

/** A cached value derived from an object. Most objects have only one or two, so a linked list is smaller than a Map. */
interface Fact {
  read: Reader<unknown>;
  value: unknown;
  next: Fact | undefined;
}

interface PendingWrite {
  value: Buffer;
  object: AnyObject;
  kinds: readonly AnyKind[];
}

const mebibyte = 1024 * 1024;
/** Writes in flight, by object key. The limits of these three caches are in bytes of JSON. */
const pendingWrites = new SizedCache<string, PendingWrite>(mebibyte);
const recentlyWritten = new SizedCache<CachedObject, AnyObject>(mebibyte);
const recentlyShown = new SizedCache<CachedObject, { view: View; shown: CachedObject }>(12 * mebibyte);
let lastRead: { of: CachedObject; object: AnyObject } | undefined;
const noMetas: readonly SelectableMeta[] = [];

/**
 * Serializes an object for the store. `current` is the stored object that it replaces. When the same bytes come
 * back from the store, they need not be parsed, so the caller must not modify `object` once it is stored.
 * `viewRevision` is set if the write does not change the object's view.
 */
export function encodeWrite(
  kind: EncodedKind | AnyKind,
  object: AnyObject,
  { current, viewRevision }: { current?: CachedObject; viewRevision?: Revision | undefined } = {},
): Buffer {
  const stored = storedForm(kind, object, current && (() => current.parse()));
  const json = storedJson(stored);
  const value = Buffer.from(viewRevision === undefined ? json : withViewRevision(json, viewRevision));
  // Each version of a custom kind has its own defaults, so the stored form does not show its selectable fields.
  const kinds = kind.storageVersion === undefined ? (current?.kinds ?? ('schema' in kind ? [kind] : [])) : [];
  pendingWrites.set(keyOf(stored), { value, object: stored, kinds }, value.length);
  return value;
}

export class CachedObject {
  /** The object's key: `namespace/name`, or `name` for a cluster-scoped object. */
  readonly key: string;
  readonly revision: Revision;
  /** A view, such as a Pod, is serialized on first use, because most clients get it in another form. */
  #content: Buffer | (() => AnyObject);
  /** Whether this view outlives its request. */
  #isKept = false;
  /** The result of `bytesAs`. It is the same buffer as `bytes` if the form changes nothing. */
  #formed: Buffer | undefined;
  #form: Reader<AnyObject> | undefined;
  /**
   * This object's labels and selectable fields, cached so that matching a selector does not have to parse the
   * JSON.
   *
   * The list has one entry for each kind or API version in which the object was recently requested, because
   * the fields can differ between them. For example, one stored object is served both as a Task and as a Pod.
   * A CRD update can also change the fields. The newest entry comes first.
   */
  #metas: readonly SelectableMeta[] = noMetas;
  #facts: Fact | undefined;
  #viewRevision: Revision | undefined;
  /**
   * The kind and API version that the stored JSON is known to conform to. A request for that version gets the
   * JSON as is, without conversion, pruning or defaulting. Used only for custom resources.
   */
  #fits: AnyKind | undefined;

  constructor(key: string, revision: Revision, content: Buffer | (() => AnyObject)) {
    this.key = key;
    this.revision = revision;
    this.#content = content;
  }

  /** The serialized JSON, including the resourceVersion. */
  get bytes(): Buffer {
    if (typeof this.#content === 'function')
      this.#content = encodeAtRevision(this.#content(), this.revision, this.#isKept);
    return this.#content;
  }

  /** Returns the JSON of `form(object)`, which is kept until a caller passes another function. */
  bytesAs(form: Reader<AnyObject>): Buffer {
    if (this.#formed && this.#form === form) return this.#formed;
    const content = this.#content;
    if (typeof content === 'function')
      this.#formed = encodeAtRevision(form(content()), this.revision, this.#isKept);
    else {
      const object = this.read();
      const formed = form(object);
      this.#formed = formed === object ? content : jsonBuffer(formed);
    }
    this.#form = form;
    return this.#formed;
  }

  static fromStore(
    key: string,
    { value, modRevision }: Pick<KeyValue, 'value' | 'modRevision'>,
  ): CachedObject {
    const object = new CachedObject(key, modRevision, withRevision(value, modRevision));
    object.#viewRevision = viewRevisionOf(value);
    const pending = pendingWrites.get(key);
    if (!pending?.value.equals(value)) return object;
    pendingWrites.delete(key);
    pending.object.metadata.resourceVersion = String(modRevision);
    object.#metas = pending.kinds.map((kind) => readMeta(kind, pending.object));
    recentlyWritten.set(object, pending.object, value.length);
    return object;
  }

  /** The resourceVersion of this object's view: for a task, the revision at which its Pod last changed. */
  get viewRevision(): Revision {
    return this.#viewRevision ?? this.revision;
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

  /** Like `inVersion`, but keeps a view's result for a while, because clients often poll an object. */
  keptInVersion(kind: AnyKind): CachedObject {
    const { view } = kind;
    if (!view || recentlyShown.get(this)?.view === view) return this.inVersion(kind);
    const shown = this.#shownBy(view);
    shown.#isKept = true;
    // The view's size is not known yet. Its defaults add about a kibibyte.
    recentlyShown.set(this, { view, shown }, this.bytes.length + 1024);
    return shown;
  }

  /**
   * Returns a new copy, which the caller may modify. `T` is the type of the stored kind; it is not checked.
   */
  parse<T extends KubeObject = AnyObject>(): NoInfer<T> {
    return JSON.parse(this.bytes.toString()) as T;
  }

  /**
   * Returns the parsed object, which callers share and must not modify. It is not parsed again if it was just
   * written or read. A field that the JSON lacks may be present with the value undefined.
   */
  read<T extends KubeObject = AnyObject>(): NoInfer<T> {
    if (lastRead?.of !== this) lastRead = { of: this, object: recentlyWritten.get(this) ?? this.parse() };
    return lastRead.object as T;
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
    for (let fact = this.#facts; fact; fact = fact.next) if (fact.read === read) return fact.value as T;
    const value = read(this.read());
    this.#facts = { read, value, next: this.#facts };
    return value;
  }

  /** Drops the parsed and converted forms early. The watch cache calls this when it has a newer revision. */
  release(): void {
    recentlyWritten.delete(this);
    recentlyShown.delete(this);
    this.#formed = undefined;
  }

  #shownBy(view: View): CachedObject {
    const known = recentlyShown.get(this);
    if (known?.view === view) return known.shown;
    return new CachedObject(this.key, this.viewRevision, () => view.show(this.read()));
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
    for (const known of this.#metas) if (known.kind === kind) return known;
    const meta = readMeta(kind, (kind.view ? this : this.inVersion(kind)).read());
    this.#metas = this.#metas[0] ? [meta, this.#metas[0]] : [meta];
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
  const { selectableFields } = kind;
  for (const field in selectableFields) fields[field] = selectableFields[field]!(object);
  return { kind, labels: object.metadata.labels ?? {}, fields };
}
