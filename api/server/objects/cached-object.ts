/**
 * One object at one revision, as the watch cache and the verbs hold it: the bytes of the wire, and what
 * selectors need, parsed the first time somebody asks. Immutable.
 */
import type { AnyKind, View } from '../../kinds/define-kind.ts';
import { apiVersionOf } from '../../kinds/names.ts';
import { type AnyObject, splitKey } from '../../meta/object-meta.ts';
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

/** Says something of an object; nobody changes what it gives. */
type Reader<T> = (object: AnyObject) => T;

/** By the bytes of what is on its way to the store: what selectors need of it. */
const described = new WeakMap<Buffer, readonly SelectableMeta[]>();

/** `value` was made from `object` and is about to be stored: selectors of `kinds` will not have to parse it. */
export function describeValue(value: Buffer, object: AnyObject, kinds: readonly AnyKind[]): void {
  const metas = kinds.filter(({ view }) => !view).map((kind) => readMeta(kind, object));
  if (metas.length > 0) described.set(value, metas);
}

export class CachedObject {
  /** `namespace/name`, or `name`. */
  readonly key: string;
  readonly revision: Revision;
  /** JSON with the resourceVersion in it. */
  readonly bytes: Buffer;
  /** By kind, latest first: another version or view of a kind, or a new definition, may have other fields. */
  #metas: readonly SelectableMeta[] = [];
  #facts: Map<Reader<unknown>, unknown> | undefined;
  /** The custom kind that shows the object as it is stored. */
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
    // A store in this process may keep the bytes for long.
    if (metas) described.delete(value);
    return object;
  }

  /** The last state of this object, as a watch shows it when the object is deleted at `revision`. */
  atRevision(revision: Revision): CachedObject {
    return new CachedObject(this.key, revision, replaceRevision(this.bytes, this.revision, revision));
  }

  /**
   * The object as the kind's version, or view, shows it. An object that only a webhook can convert stays as it is:
   * `VersionConverter` reads those.
   */
  inVersion(kind: AnyKind): CachedObject {
    if (kind.view) return this.#shownBy(kind.view);
    if (kind.conversion && this.storedVersion !== kind.version) return this;
    return kind.storageVersion === undefined || this.#fits === kind ? this : this.#definedBy(kind);
  }

  /** A fresh copy; the caller may change it. */
  parse(): AnyObject {
    return JSON.parse(this.bytes.toString()) as AnyObject;
  }

  /** Those whose selectors have been asked about. */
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

  /** The version in its apiVersion. */
  get storedVersion(): string {
    return this.fact(versionOf);
  }

  /** Deletion was asked for. */
  get terminating(): boolean {
    return this.fact(isTerminating);
  }

  /** What `read` says of the object. Each reader is asked once, so it must be a function that is made once. */
  fact<T>(read: Reader<T>): T {
    this.#facts ??= new Map();
    if (!this.#facts.has(read)) this.#facts.set(read, read(this.parse()));
    return this.#facts.get(read) as T;
  }

  #shownBy({ show }: View): CachedObject {
    const shown = encodeObject({ group: '' }, show(this.parse()));
    return new CachedObject(this.key, this.revision, withRevision(shown, this.revision));
  }

  /** Versions differ in apiVersion alone; but the object may be older than the fields and defaults of its kind. */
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
