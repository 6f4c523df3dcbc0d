/** Carries a user's edit over to the current version of an object, which may have changed meanwhile. Pure. */
import { isDeepStrictEqual } from 'node:util';
import { isJsonObject } from '../../../lib/json.ts';

interface Sides {
  original: unknown;
  edited: unknown;
  current: unknown;
}

export interface Merged {
  value: unknown;
  /** The paths of the fields that the user and someone else changed differently. The user's value wins. */
  conflicts: string[];
}

export function mergeEdit(sides: Sides, path = ''): Merged {
  const { original, edited, current } = sides;
  if (isDeepStrictEqual(original, edited)) return { value: current, conflicts: [] };
  const child = (key: string | number, childPath: string): Merged =>
    mergeEdit(
      { original: fieldOf(original, key), edited: fieldOf(edited, key), current: fieldOf(current, key) },
      childPath,
    );
  if (isJsonObject(current) && [original, edited].every((side) => side === undefined || isJsonObject(side))) {
    const keys = [...new Set([...Object.keys(current), ...Object.keys(edited ?? {})])];
    const fields = keys.map((key) => ({ key, ...child(key, path === '' ? key : `${path}.${key}`) }));
    const kept = fields.filter(({ value }) => value !== undefined).map(({ key, value }) => [key, value]);
    const value = edited === undefined && kept.length === 0 ? undefined : Object.fromEntries(kept);
    return { value, conflicts: fields.flatMap(({ conflicts }) => conflicts) };
  }
  const names = itemNames(original);
  if (names && [edited, current].every((side) => isDeepStrictEqual(itemNames(side), names))) {
    const items = names.map((_, at) => child(at, `${path}[${at}]`));
    return { value: items.map(({ value }) => value), conflicts: items.flatMap(({ conflicts }) => conflicts) };
  }
  const isAgreed = isDeepStrictEqual(current, original) || isDeepStrictEqual(current, edited);
  return { value: edited, conflicts: isAgreed ? [] : [path] };
}

function fieldOf(value: unknown, key: string | number): unknown {
  return Object.hasOwn(Object(value), key) ? (value as Record<string, unknown>)[key] : undefined;
}

/** Returns the items' names, or undefined unless all have one. Only lists of named items are merged by item. */
function itemNames(list: unknown): unknown[] | undefined {
  if (!Array.isArray(list)) return undefined;
  const names = list.map((item) => fieldOf(item, 'name'));
  return names.includes(undefined) ? undefined : names;
}
