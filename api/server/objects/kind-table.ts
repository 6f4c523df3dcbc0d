/**
 * The table of served kinds. Paths, discovery, OpenAPI and the resources of the built-in authorization table
 * are all derived from it. Custom kinds are added and removed at run time.
 */
import type { AnyKind } from '../../kinds/define-kind.ts';
import { apiVersionOf } from '../../kinds/names.ts';
import { type CompiledSchema, compileSchema } from '../schema/schema.ts';

export interface ServedKind {
  kind: AnyKind;
  schema: CompiledSchema;
}

export class KindTable {
  readonly #byPath = new Map<string, ServedKind>();
  readonly #byKind = new Map<string, ServedKind>();
  readonly #listeners = new Set<() => void>();

  constructor(kinds: readonly AnyKind[]) {
    for (const kind of kinds.flatMap(allVersions)) this.#put(kind);
  }

  byPlural(group: string, version: string, plural: string): ServedKind | undefined {
    return this.#byPath.get(pathKey(group, version, plural));
  }

  byKind(group: string, version: string, kindName: string): ServedKind | undefined {
    return this.#byKind.get(pathKey(group, version, kindName));
  }

  /** Returns all served kinds in the order they were added. */
  all(): readonly ServedKind[] {
    return [...this.#byPath.values()];
  }

  /** Adds a kind to the table, or replaces its entry if the kind is already served. */
  put(kind: AnyKind): void {
    this.#put(kind);
    for (const listener of this.#listeners) listener();
  }

  /** Stops serving a kind. */
  remove(kind: Pick<AnyKind, 'group' | 'version' | 'plural'>): void {
    this.#forgetKindName(kind);
    this.#byPath.delete(pathKey(kind.group, kind.version, kind.plural));
    for (const listener of this.#listeners) listener();
  }

  /**
   * Calls `listener` after every change to the table of served kinds. Returns a function that unsubscribes
   * the listener.
   */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #put(kind: AnyKind): void {
    const isCustom = kind.storageVersion !== undefined;
    const served = { kind, schema: compileSchema(kind.schema, isCustom ? 'exact' : 'typed') };
    this.#forgetKindName(kind);
    this.#byPath.set(pathKey(kind.group, kind.version, kind.plural), served);
    this.#byKind.set(pathKey(kind.group, kind.version, kind.kind), served);
  }

  #forgetKindName({ group, version, plural }: Pick<AnyKind, 'group' | 'version' | 'plural'>): void {
    const served = this.byPlural(group, version, plural);
    if (served && this.byKind(group, version, served.kind.kind) === served)
      this.#byKind.delete(pathKey(group, version, served.kind.kind));
  }
}

function allVersions(kind: AnyKind): AnyKind[] {
  const { earlierVersions = [], group } = kind;
  const { properties, ...schema } = kind.schema as { properties: { apiVersion: object } };
  return [
    kind,
    ...earlierVersions.map((version) => {
      const apiVersion = { ...properties.apiVersion, enum: [apiVersionOf({ group, version })] };
      const own = { ...schema, properties: { ...properties, apiVersion } };
      // A kind that behaves as a custom one is converted by its `storageVersion`.
      const view = kind.storageVersion === undefined ? versionView(kind, version) : {};
      return { ...kind, version, schema: own, ...view };
    }),
  ];
}

function versionView(stored: AnyKind, version: string): Pick<AnyKind, 'view' | 'viewOf'> {
  const { group, plural } = stored;
  return {
    viewOf: { group, plural },
    view: {
      show: (object) => ({ ...object, apiVersion: apiVersionOf({ group, version }) }),
      store: (object) => ({ ...object, apiVersion: apiVersionOf(stored) }),
    },
  };
}

function pathKey(group: string, version: string, name: string): string {
  return `${group}/${version}/${name}`;
}
