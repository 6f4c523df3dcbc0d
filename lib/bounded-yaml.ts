/**
 * Converts a parsed YAML document to plain values, at a cost that is proportional to its size (R14). The YAML
 * library alone takes exponential time for keys that are nested collections, and for aliases of empty lists.
 */
import { type Document, isAlias, isCollection, isNode, isPair } from 'yaml';
import { InputLimitError } from './bounded-reader.ts';

/** How many times aliases may repeat the content of an anchor. */
const maxAliasCount = 100;

export const tooManyAliases = `YAML aliases are expanded too many times (more than ${maxAliasCount})`;

/** Throws InputLimitError if the result would be too large or have no JSON form. Aliases share their anchor's value. */
export function yamlValue(document: Document): unknown {
  const anchors = new Map<string, { size?: number }>();
  let written = 0;
  const expandedSize = (node: unknown): number => {
    written++;
    if (isPair(node)) {
      if (isCollection(node.key)) throw new InputLimitError('a key must be a string');
      return expandedSize(node.key) + expandedSize(node.value);
    }
    if (isAlias(node)) {
      const { size } = anchors.get(node.source) ?? { size: 1 };
      if (size === undefined) throw new InputLimitError('a YAML alias refers to itself');
      return size;
    }
    const measured: { size?: number } = {};
    if (isNode(node) && node.anchor) anchors.set(node.anchor, measured);
    const items: unknown[] = isCollection(node) ? node.items : [];
    measured.size = items.reduce<number>((size, item) => size + expandedSize(item), 1);
    return measured.size;
  };
  if (expandedSize(document.contents) > written * maxAliasCount) throw new InputLimitError(tooManyAliases);
  return document.toJS({ maxAliasCount });
}
