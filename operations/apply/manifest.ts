/**
 * Parses YAML or JSON into objects that remember their source position, so that later errors, including those
 * from the API server, can show file, line and column. Lists are flattened into their items.
 */
import { isAlias, isMap, isNode, isScalar, isSeq, type Node, type Pair, Scalar } from 'yaml';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { isJsonObject } from '../../lib/json.ts';
import { metadataFields, withStringScalars } from './ambiguous-scalars.ts';
import { placeOf, plainValue, type ReadOptions, readDocuments, type SourceDocument } from './documents.ts';
import { errorAt, type Place } from './source-text.ts';

/** One object of a manifest file, with its source position. */
export interface Manifest {
  object: AnyObject;
  /** Whether the manifest has unquoted scalars, such as `no`, that may be intended as strings. */
  hasAmbiguousScalars: boolean;
  /**
   * Returns the position of a field (`spec.template.spec.containers[0].image`), or of its nearest ancestor
   * that exists.
   */
  place(field: string): Place;
  /** Returns the source text of an unquoted scalar, or undefined for any other value. */
  written(path: readonly string[]): string | undefined;
}

/**
 * Parses a manifest file. `file` is used only in messages. Throws ApiError BadRequest for the first error.
 */
export function parseManifests(bytes: Uint8Array, file: string, options: ReadOptions = {}): Manifest[] {
  return readDocuments(bytes, file, options).flatMap((origin) => {
    const value = plainValue(origin);
    if (!Array.isArray(value)) return objectsOf(value, [], { origin });
    return value.flatMap((item, index) => objectsOf(item, [String(index)], { origin }));
  });
}

/** Wraps an object that no file contains. Errors about any of its fields point to `place`. */
export function generatedManifest(object: AnyObject, place: Place): Manifest {
  return { object, hasAmbiguousScalars: false, written: () => undefined, place: () => place };
}

interface Context {
  origin: SourceDocument;
  /** The default apiVersion and kind for the items of a typed list, such as ConfigMapList. */
  type?: { apiVersion?: unknown; kind: string };
}

function objectsOf(value: unknown, prefix: readonly string[], { origin, type }: Context): Manifest[] {
  const place = (field: string): Place => placeOfPath(origin, [...prefix, ...fieldSegments(field)]);
  if (!isJsonObject(value)) throw errorAt(place(''), 'expected an object with apiVersion, kind and metadata');
  const given = value['kind'] === undefined ? { ...type, ...value } : value;
  for (const field of ['apiVersion', 'kind']) {
    const word = given[field];
    if (word === undefined) throw errorAt(place(''), `${field} is missing`);
    if (typeof word !== 'string' || word === '') throw errorAt(place(field), `${field} must be a string`);
  }
  const { apiVersion, kind, items } = given as { apiVersion: string; kind: string; items?: unknown };
  if (isList(given) && Array.isArray(items)) {
    const type = kind === 'List' ? {} : { type: { apiVersion, kind: kind.slice(0, -'List'.length) } };
    return items.flatMap((item: unknown, index) =>
      objectsOf(item, [...prefix, 'items', String(index)], { origin, ...type }),
    );
  }
  const written = (path: readonly string[]): string | undefined => writtenAt(origin, [...prefix, ...path]);
  const { hasAmbiguousScalars } = origin;
  const object = hasAmbiguousScalars ? withStringScalars(given, metadataFields, written) : given;
  checkMetadata(object, { place, written });
  return [{ object: object as AnyObject, hasAmbiguousScalars, place, written }];
}

/**
 * Returns whether the object is a list, such as `List` or `ConfigMapList`. An object with a name is not a
 * list, even if its kind ends in "List".
 */
function isList({ kind, metadata }: Record<string, unknown>): boolean {
  return String(kind).endsWith('List') && !(isJsonObject(metadata) && metadata['name']);
}

function checkMetadata(
  { metadata }: Record<string, unknown>,
  { place, written }: Pick<Manifest, 'place' | 'written'>,
): void {
  if (metadata === undefined || metadata === null)
    throw errorAt(place('metadata'), 'metadata.name is missing');
  if (!isJsonObject(metadata)) throw errorAt(place('metadata'), 'metadata must be an object');
  for (const field of ['name', 'generateName', 'namespace']) {
    const word = metadata[field];
    if (word === undefined || word === null || typeof word === 'string') continue;
    const text = written(['metadata', field]);
    const hint = text === undefined ? '' : `: write "${text}" in quotes`;
    throw errorAt(place(`metadata.${field}`), `metadata.${field} must be a string${hint}`);
  }
  if (!metadata['name'] && !metadata['generateName'])
    throw errorAt(place('metadata'), 'metadata.name is missing');
}

/** Splits a field path, such as `spec.containers[0].env` or `metadata.labels[a.b/c]`, into its keys. */
export function fieldSegments(field: string): string[] {
  return [...field.matchAll(/\[([^\]]*)\]|([^.[\]]+)/g)].map(
    ([, bracketed, plain]) => bracketed ?? plain ?? '',
  );
}

interface Found {
  /**
   * The YAML node whose position is reported in error messages. For a map entry, this is the key. For a list
   * item, it is the item itself.
   */
  mark: Node;
  value: unknown;
}

export function placeOfPath(origin: SourceDocument, segments: readonly string[]): Place {
  const found = [...nodesOn(origin, segments)].at(-1)?.mark;
  return found ? placeOf(found, origin.source) : origin.source.placeAt(0);
}

function writtenAt(origin: SourceDocument, segments: readonly string[]): string | undefined {
  const found = [...nodesOn(origin, segments)];
  const node = found.length > segments.length ? found.at(-1)?.value : undefined;
  return isScalar(node) && node.type === Scalar.PLAIN && !node.tag ? node.source : undefined;
}

/**
 * Follows a field path through a YAML document. Yields the root YAML node, and then the YAML node for each
 * path segment. Stops at the first segment that does not exist.
 */
function* nodesOn({ document }: SourceDocument, segments: readonly string[]): Generator<Found> {
  const { contents } = document;
  let found: Found | undefined = contents ? { mark: contents, value: contents } : undefined;
  if (found) yield found;
  for (const segment of segments) {
    const parent: unknown = isAlias(found?.value) ? found.value.resolve(document) : found?.value;
    found = childOf(parent, segment);
    if (!found) return;
    yield isAlias(found.value) ? { ...found, value: found.value.resolve(document) } : found;
  }
}

function childOf(node: unknown, segment: string): Found | undefined {
  if (isMap(node)) {
    const pair = node.items.findLast(({ key }: Pair) => isScalar(key) && String(key.value) === segment);
    return pair && isNode(pair.key) ? { mark: pair.key, value: pair.value } : undefined;
  }
  const item = isSeq(node) ? node.items[Number(segment)] : undefined;
  return isNode(item) ? { mark: item, value: item } : undefined;
}
