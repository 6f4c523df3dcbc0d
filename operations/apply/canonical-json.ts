/** Serializes JSON deterministically, with keys sorted as Go's encoder (and thus kubectl) sorts map keys. */
import { unicodeEscape, withSortedKeys } from '../../lib/json.ts';

export type Json = Record<string, unknown>;

/** Returns single-line JSON with Go's escaping, byte-for-byte identical to kubectl's output. */
export function canonicalJson(value: unknown): string {
  return (JSON.stringify(withSortedKeys(value)) ?? '').replace(/[<>&\u2028\u2029]/g, unicodeEscape);
}

/** Sets an own property. Unlike assignment, this is safe for the key `__proto__`. */
export function setValue(map: Json, key: string, value: unknown): void {
  Object.defineProperty(map, key, { value, enumerable: true, configurable: true, writable: true });
}
