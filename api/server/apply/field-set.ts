/**
 * A set of an object's fields, stored as a trie in the FieldsV1 format of managedFields. The keys of the trie
 * are:
 *
 * - `f:<name>`: a member of an object.
 * - `k:{"name":"x"}`: the list item with that key.
 * - `v:<json>`: an item of a set.
 * - `i:<n>`: the list item at that index.
 * - `.`: marks that the enclosing field is in the set too, in addition to the fields inside it.
 *
 * Invariants: field sets are immutable. Every leaf of the trie is a field in the set, so the trie has no
 * empty branches. The only exception is the root of an empty set.
 */

import { isJsonObject, tryParseJson } from '../../../lib/json.ts';

export interface FieldSet {
  readonly [element: string]: FieldSet;
}

/**
 * The special FieldsV1 key that means that a field itself is in the set, and not only the fields nested
 * inside it.
 */
export const self = '.';
const leaf: FieldSet = Object.freeze({});

export const noFields: FieldSet = leaf;

export function isEmptySet(set: FieldSet): boolean {
  for (const _element in set) return false;
  return true;
}

/**
 * A field set is a tree with one node per field. Returns whether the set includes the field that `node`
 * represents. Returns false if the set includes only fields nested inside that field.
 */
export function hasSelf(node: FieldSet | undefined): boolean {
  return node !== undefined && (self in node || isEmptySet(node));
}

/**
 * Builds the node for one field in a field set, which is a tree with one node per field. Do not use it for
 * the root. `own` is whether the field itself is in the set, and `inside` holds its nested fields. Returns
 * undefined if neither the field nor any nested field is in the set.
 */
export function fieldNode(own: boolean, inside: FieldSet): FieldSet | undefined {
  if (isEmptySet(inside)) return own ? leaf : undefined;
  return own ? { [self]: leaf, ...inside } : inside;
}

/**
 * Returns the keys of the direct children of a node in the field set. Skips the key `.`, which marks the
 * node's own field as a member of the set.
 */
export function elementsIn(node: FieldSet): string[] {
  return Object.keys(node).filter((element) => element !== self);
}

interface Combination {
  keep: (left: boolean, right: boolean) => boolean;
  /**
   * Whether the result of a set operation includes fields that are only in the left operand. For example,
   * this is true for a union and false for an intersection. `rightOnly` is the equivalent for the right
   * operand.
   */
  leftOnly: boolean;
  rightOnly: boolean;
}

const unionOf: Combination = { keep: (left, right) => left || right, leftOnly: true, rightOnly: true };
const differenceOf: Combination = { keep: (left, right) => left && !right, leftOnly: true, rightOnly: false };
const intersectionOf: Combination = {
  keep: (left, right) => left && right,
  leftOnly: false,
  rightOnly: false,
};

export function union(left: FieldSet, right: FieldSet): FieldSet {
  return combine(left, right, unionOf);
}

/** Merges in pairs. Adding one set after another would copy the growing result for each. */
export function unionOfAll(sets: readonly FieldSet[]): FieldSet {
  if (sets.length <= 1) return sets[0] ?? noFields;
  const half = sets.length >> 1;
  return union(unionOfAll(sets.slice(0, half)), unionOfAll(sets.slice(half)));
}

/** Returns the fields that are in `left` but not in `right`. */
export function difference(left: FieldSet, right: FieldSet): FieldSet {
  return combine(left, right, differenceOf);
}

export function intersection(left: FieldSet, right: FieldSet): FieldSet {
  return combine(left, right, intersectionOf);
}

function combine(left: FieldSet, right: FieldSet, combination: Combination): FieldSet {
  const result: Record<string, FieldSet> = {};
  for (const element in left) {
    if (element === self) continue;
    const node = combineNodes(left[element], right[element], combination);
    if (node) result[element] = node;
  }
  if (!combination.rightOnly) return result;
  for (const element in right) {
    if (element !== self && !(element in left)) result[element] = right[element]!;
  }
  return result;
}

function combineNodes(
  left: FieldSet | undefined,
  right: FieldSet | undefined,
  combination: Combination,
): FieldSet | undefined {
  if (!right) return combination.leftOnly ? left : undefined;
  if (!left) return combination.rightOnly ? right : undefined;
  return fieldNode(
    combination.keep(hasSelf(left), hasSelfMemoized(right)),
    combine(left, right, combination),
  );
}

const withoutSelf = new WeakSet<FieldSet>();

/** Memoized, because one set is compared with every manager's, and V8 lists all keys of an object to find the first. */
function hasSelfMemoized(node: FieldSet): boolean {
  if (withoutSelf.has(node)) return false;
  if (hasSelf(node)) return true;
  withoutSelf.add(node);
  return false;
}

export function sameFields(left: FieldSet, right: FieldSet): boolean {
  return isEmptySet(difference(left, right)) && isEmptySet(difference(right, left));
}

/**
 * Returns the path of every field in the set, in Kubernetes notation: `.spec.containers[name="main"].image`.
 */
export function pathsOf(set: FieldSet, prefix = ''): string[] {
  return elementsIn(set)
    .sort()
    .flatMap((element) => {
      // A long key would otherwise be repeated in the path of every field below it.
      const path = (prefix + pathElement(element)).slice(0, 1000);
      const node = set[element]!;
      return [...(hasSelf(node) ? [path] : []), ...pathsOf(node, path)];
    });
}

function pathElement(element: string): string {
  const content = element.slice(2);
  switch (element.slice(0, 2)) {
    case 'f:':
      return `.${content}`;
    case 'k:': {
      const keys = Object.entries(JSON.parse(content) as Record<string, unknown>);
      return `[${keys.map(([name, value]) => `${name}=${JSON.stringify(value)}`).join(',')}]`;
    }
    case 'v:':
      return `[=${content}]`;
    default:
      return `[${content}]`;
  }
}

/** Returns the set with its keys sorted recursively, so that equal sets serialize identically. */
export function inOrder(set: FieldSet): FieldSet {
  const result: Record<string, FieldSet> = {};
  for (const element of Object.keys(set).sort()) result[element] = inOrder(set[element]!);
  return result;
}

/** Returns whether a JSON value is a valid FieldsV1 set. */
export function isFieldSet(value: unknown): value is FieldSet {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false;
  return Object.entries(value).every(([element, node]) => isElement(element) && isFieldSet(node));
}

function isElement(element: string): boolean {
  const content = element.slice(2);
  switch (element.slice(0, 2)) {
    case 'f:':
      return true;
    case 'k:':
      return isJson(content, isJsonObject);
    case 'v:':
      return isJson(content, () => true);
    case 'i:':
      return /^\d{1,9}$/.test(content);
    default:
      return element === self;
  }
}

function isJson(text: string, accepts: (value: unknown) => boolean): boolean {
  const value = tryParseJson(text);
  return value !== undefined && accepts(value);
}
