/** Functions for parsed JSON and YAML. */
import { parseBoundedJson } from './bounded-reader.ts';
import { tryOrUndefined } from './errors.ts';

export type JsonObject = Record<string, unknown>;

/** Returns whether `value` is an object other than null or an array. */
export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Parses JSON. Returns undefined if it is missing, invalid or too complex. The type `T` is not checked. */
export function tryParseJson<T = unknown>(json: { toString(): string } | undefined): T | undefined {
  return json === undefined ? undefined : tryOrUndefined(() => parseBoundedJson<T>(json));
}

/** Writes one UTF-16 code unit as JSON's `\uXXXX`. */
export const unicodeEscape = (unit: string): string =>
  `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Deep-copies a JSON value. Several times faster than structuredClone for small objects. */
export function copyJson<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(copyJson) as T;
  const copy = { ...value };
  for (const name in copy) if (typeof copy[name] === 'object') copy[name] = copyJson(copy[name]);
  return copy;
}

/** Returns a deep copy with the keys of every object sorted. Stored hashes depend on this order. */
export function withSortedKeys<T>(value: T): T {
  if (Array.isArray(value)) return value.map(withSortedKeys) as T;
  if (!isJsonObject(value)) return value;
  const keys = Object.keys(value).sort();
  return Object.fromEntries(keys.map((key) => [key, withSortedKeys(value[key])])) as T;
}

/** Returns JSON with sorted keys, so that equal values have the same text. */
export function sortedJson(value: unknown): string {
  return JSON.stringify(withSortedKeys(value));
}

/** Returns whether two JSON values are equal, ignoring key order and undefined fields. */
export function sameJson(left: unknown, right: unknown): boolean {
  if (left === right) return true;
  if (Array.isArray(left))
    return (
      Array.isArray(right) &&
      left.length === right.length &&
      left.every((item, at) => sameJson(item, right[at]))
    );
  if (!isJsonObject(left) || !isJsonObject(right)) return false;
  for (const key in left)
    if (!sameJson(left[key], Object.hasOwn(right, key) ? right[key] : undefined)) return false;
  for (const key in right) if (right[key] !== undefined && !Object.hasOwn(left, key)) return false;
  return true;
}

/** Returns a shallow copy without the named fields, and without those that are undefined. */
export function omitFields(object: JsonObject, omitted: ReadonlySet<string>): JsonObject {
  const kept: JsonObject = {};
  for (const name in object) if (object[name] !== undefined && !omitted.has(name)) kept[name] = object[name];
  return kept;
}

const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"|(-?\d+)(\.\d+)?(?:[eE][-+]?\d+)?/g;

/**
 * Returns the first number in valid JSON text that `JSON.parse` changes by more than the rounding of a fraction: an
 * integer beyond 2^53, or a number that becomes infinite or zero.
 */
export function lostNumberIn(json: string): string | undefined {
  for (const [text, whole, fraction = ''] of json.matchAll(stringOrNumber)) {
    if (whole === undefined) continue;
    const value = Number(text);
    const isKept = text === whole ? Number.isSafeInteger(value) : Number.isFinite(value);
    if (!isKept || (value === 0 && /[1-9]/.test(whole + fraction))) return text;
  }
  return undefined;
}

/** Returns whether a JSON number has a fraction, even one too small for `JSON.parse` to keep. */
export function hasFraction(number: string): boolean {
  const [, whole = '', fraction = '', exponent = '0'] =
    /^\s*-?(\d+)(?:\.(\d+))?(?:[eE]([-+]?\d+))?/.exec(number) ?? [];
  return /[1-9]/.test((whole + fraction).slice(Math.max(0, whole.length + Number(exponent))));
}
