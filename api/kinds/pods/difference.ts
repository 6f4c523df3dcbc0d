/**
 * Computes and applies a patch between two JSON values. It works like a JSON merge patch (RFC 7386), except
 * that lists of named items are compared item by item.
 */
import { isJsonObject, sameJson } from '../../../lib/json.ts';

type Json = Record<string, unknown>;

/**
 * Returns the patch that turns the first value into the second, or undefined if they are equal.
 * `applyDifference` applies the patch.
 */
export function computeDifference(base: unknown, desired: unknown): unknown {
  if (base === desired) return undefined;
  if (isJsonObject(base) && isJsonObject(desired)) return objectDifference(base, desired);
  if (sameJson(base, desired)) return undefined;
  if (Array.isArray(base) && Array.isArray(desired)) {
    const names = namesOf(base);
    if (names && sameNames(names, namesOf(desired))) return objectDifference(byName(base), byName(desired));
  }
  return desired;
}

function objectDifference(base: Json, desired: Json): Json | undefined {
  const patch: Json = {};
  for (const field in desired) {
    const difference = computeDifference(base[field], desired[field]);
    if (difference !== undefined) patch[field] = difference;
  }
  for (const field of Object.keys(base)) if (desired[field] === undefined) patch[field] = null;
  return Object.keys(patch).length > 0 ? patch : undefined;
}

export function applyDifference(base: unknown, patch: unknown): unknown {
  if (!isJsonObject(patch)) return patch ?? base;
  if (Array.isArray(base)) {
    return base.map((item) => {
      const change = isJsonObject(item) ? patch[String(item['name'])] : undefined;
      return change === undefined ? item : applyDifference(item, change);
    });
  }
  if (!isJsonObject(base)) return patch;
  const result: Json = { ...base };
  for (const [field, change] of Object.entries(patch)) {
    if (change === null) delete result[field];
    else result[field] = applyDifference(base[field], change);
  }
  return result;
}

/**
 * Returns the `name` field of each item in the list. Returns undefined if an item has no name, or if two
 * items have the same name.
 */
function namesOf(list: readonly unknown[]): string[] | undefined {
  const names = list.flatMap((item) =>
    isJsonObject(item) && typeof item['name'] === 'string' ? [item['name']] : [],
  );
  return names.length === list.length && new Set(names).size === names.length ? names : undefined;
}

function sameNames(left: readonly string[], right: readonly string[] | undefined): boolean {
  return left.length === right?.length && left.every((name, index) => name === right[index]);
}

function byName(list: readonly unknown[]): Json {
  return Object.fromEntries(list.map((item) => [String((item as Json)['name']), item]));
}
