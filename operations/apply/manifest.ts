/**
 * Manifests: YAML or JSON text to objects that know where they were written, so that every later error,
 * also one the server finds, is told with file, line and column. Lists of all kinds are taken apart.
 */
import { isAlias, isMap, isNode, isScalar, isSeq, type Node, type Pair, Scalar } from 'yaml';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { isJsonObject } from '../../lib/json.ts';
import { type SourceDocument as Origin, placeOf, plainValue, readDocuments } from './documents.ts';
import { metadataFields, withTexts } from './meant-texts.ts';
import { errorAt, type Place } from './source-text.ts';

/** One object and where it stands. */
export interface Manifest {
  object: AnyObject;
  /** It has words without quotes that may be meant as text, such as `no`. */
  hasDoubts: boolean;
  /** Line and column of a field (`spec.template.spec.containers[0].image`), or of the deepest part of it that is there. */
  place(field: string): Place;
  /** A value as it was written, if that was without quotes. */
  written(path: readonly string[]): string | undefined;
}

/** Throws ApiError BadRequest for the first thing that is wrong. `file` is only used to name it. */
export function parseManifests(bytes: Uint8Array, file: string): Manifest[] {
  return readDocuments(bytes, file).flatMap((origin) => {
    const value = plainValue(origin);
    if (!Array.isArray(value)) return objectsOf(value, [], { origin });
    return value.flatMap((item, index) => objectsOf(item, [String(index)], { origin }));
  });
}

interface Context {
  origin: Origin;
  /** What the items of a typed list are, if they do not say it. */
  type?: { apiVersion?: unknown; kind: string };
}

function objectsOf(value: unknown, prefix: readonly string[], { origin, type }: Context): Manifest[] {
  const place = (field: string): Place => placeOfPath(origin, [...prefix, ...fieldSegments(field)]);
  if (!isJsonObject(value)) throw errorAt(place(''), 'want an object with apiVersion, kind and metadata');
  const given = value['kind'] === undefined ? { ...type, ...value } : value;
  for (const field of ['apiVersion', 'kind']) {
    const word = given[field];
    if (word === undefined) throw errorAt(place(''), `${field} is missing`);
    if (typeof word !== 'string' || word === '') throw errorAt(place(field), `${field} must be text`);
  }
  const { apiVersion, kind, items } = given as { apiVersion: string; kind: string; items?: unknown };
  if (isList(given) && Array.isArray(items)) {
    const type = kind === 'List' ? {} : { type: { apiVersion, kind: kind.slice(0, -'List'.length) } };
    return items.flatMap((item: unknown, index) =>
      objectsOf(item, [...prefix, 'items', String(index)], { origin, ...type }),
    );
  }
  const written = (path: readonly string[]): string | undefined => writtenAt(origin, [...prefix, ...path]);
  const { hasDoubts } = origin;
  const object = hasDoubts ? withTexts(given, metadataFields, written) : given;
  checkMetadata(object, { place, written });
  return [{ object: object as AnyObject, hasDoubts, place, written }];
}

/** `List`, `ConfigMapList`: but an object of a kind that is only called so has a name. */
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
    throw errorAt(place(`metadata.${field}`), `metadata.${field} must be text${hint}`);
  }
  if (!metadata['name'] && !metadata['generateName'])
    throw errorAt(place('metadata'), 'metadata.name is missing');
}

/** `spec.containers[0].env` and `metadata.labels[a.b/c]` as a list of keys. */
export function fieldSegments(field: string): string[] {
  return [...field.matchAll(/\[([^\]]*)\]|([^.[\]]+)/g)].map(
    ([, bracketed, plain]) => bracketed ?? plain ?? '',
  );
}

interface Found {
  /** The node to point at: the key of a map, the item of a list. */
  mark: Node;
  value: unknown;
}

function placeOfPath(origin: Origin, segments: readonly string[]): Place {
  const found = [...nodesOn(origin, segments)].at(-1)?.mark;
  return found ? placeOf(found, origin.source) : origin.source.placeAt(0);
}

function writtenAt(origin: Origin, segments: readonly string[]): string | undefined {
  const found = [...nodesOn(origin, segments)];
  const node = found.length > segments.length ? found.at(-1)?.value : undefined;
  return isScalar(node) && node.type === Scalar.PLAIN && !node.tag ? node.source : undefined;
}

/** The root and then one node for each segment, as far as they are there. */
function* nodesOn({ document }: Origin, segments: readonly string[]): Generator<Found> {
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
    const pair = node.items.find(({ key }: Pair) => isScalar(key) && String(key.value) === segment);
    return pair && isNode(pair.key) ? { mark: pair.key, value: pair.value } : undefined;
  }
  const item = isSeq(node) ? node.items[Number(segment)] : undefined;
  return isNode(item) ? { mark: item, value: item } : undefined;
}
