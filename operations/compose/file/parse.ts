/** Turns the YAML of a Compose file into values, with anchors expanded, and substitutes their variables. */
import { type Alias, isAlias, isMap, isNode, isScalar, isSeq, type Scalar, type YAMLMap } from 'yaml';
import { messageOf } from '../../../lib/errors.ts';
import { placeOf, readDocuments, type SourceDocument } from '../../apply/documents.ts';
import { errorAt } from '../../apply/source-text.ts';
import type { Environment } from './env-file.ts';
import { interpolate } from './interpolate.ts';
import type { SourceFile } from './local-file.ts';
import { type Origin, Value, type Warn } from './value.ts';

/** Limits on what aliases expand to. */
const maxValues = 100_000;
const maxDepth = 64;

/** Returns one value for each YAML document. */
export function parseFile({ file, bytes }: SourceFile, directory: string): Value[] {
  return readDocuments(bytes, file).map((document) => parseDocument(document, directory));
}

function parseDocument({ document, source }: SourceDocument, directory: string): Value {
  const anchored = new Map<Alias, unknown>();
  let values = 0;
  const originOf = (node: unknown, key: string): Origin => ({
    place: isNode(node) ? placeOf(node, source) : source.placeAt(0),
    key,
    directory,
  });

  function convert(node: unknown, at: Origin, depth: number): Value {
    if (++values > maxValues || depth > maxDepth)
      throw errorAt(at.place, 'a YAML alias refers to itself, or the file expands to too many values');
    if (isAlias(node)) {
      if (!anchored.has(node)) anchored.set(node, node.resolve(document));
      return convert(anchored.get(node), at, depth + 1);
    }
    const tag = isNode(node) ? node.tag : undefined;
    if (tag?.startsWith('!') && tag !== '!reset' && tag !== '!override')
      throw errorAt(at.place, `unknown tag ${tag}: expected !reset or !override, or a value in quotes`);
    const origin = { ...at, tag };
    if (isMap(node)) return new Value(mappingOf(node, at.key, depth + 1), origin);
    if (!isSeq(node)) return new Value(isScalar(node) ? textOf(node) : null, origin);
    const items = node.items.map((item, index) =>
      convert(item, originOf(item, `${at.key}[${index}]`), depth + 1),
    );
    return new Value(items, origin);
  }

  function mappingOf({ items }: YAMLMap, parent: string, depth: number): Map<string, Value> {
    const mapping = new Map<string, Value>();
    for (const { key, value } of items) {
      const name = isScalar(key) ? String(key.source) : convert(key, originOf(key, parent), depth).text();
      if (name !== '<<') {
        mapping.set(name, convert(value, originOf(key, parent ? `${parent}.${name}` : name), depth));
        continue;
      }
      const bases = isSeq(value) ? value.items : [value];
      const inherited = bases.flatMap((base) => convert(base, originOf(key, parent), depth).entries());
      for (const [other, item] of inherited) if (!mapping.has(other)) mapping.set(other, item);
    }
    return mapping;
  }

  return convert(document.contents, originOf(document.contents, ''), 0);
}

/** Returns a scalar's text as written, so that `no`, `0440` and `1.10` do not become booleans or numbers. */
function textOf({ value, source = '' }: Scalar): string | null {
  if (value === null || typeof value === 'string') return value;
  return /^(true|false)$/i.test(source) ? source.toLowerCase() : source;
}

export function withVariables(value: Value, environment: Environment, warn: Warn): Value {
  const { content } = value;
  const inner = (item: Value): Value => withVariables(item, environment, warn);
  if (content === null) return value;
  if (Array.isArray(content)) return value.with(content.map(inner));
  if (content instanceof Map)
    return value.with(new Map([...content].map(([key, item]) => [key, inner(item)])));
  try {
    const onUnset = (name: string): void => warn(value, `the variable ${name} is not set, so it is empty`);
    return value.with(interpolate(content, { get: (name) => environment.get(name), onUnset }));
  } catch (error) {
    throw value.error(messageOf(error));
  }
}
