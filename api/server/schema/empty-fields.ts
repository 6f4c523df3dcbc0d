/**
 * In some fields of built-in kinds, an empty value means the same as no value. Typed clients, such as Go
 * clients, omit those empty fields when they update an object. This file copies the omitted fields back from
 * the stored object, so that the omission does not count as a change.
 */

import { isJsonObject } from '../../../lib/json.ts';
import { absentMeans } from '../../kinds/shapes.ts';
import type { JsonSchema } from './json-schema.ts';

/**
 * Restores empty fields that an update left out. If a field is empty in the old object (`old`) and missing
 * from the new one (`next`), the empty value is copied into `next`. Modifies `next` in place.
 */
export function keepEmptyFields(schema: JsonSchema, next: unknown, old: unknown): void {
  if (Array.isArray(next) && Array.isArray(old)) {
    const { items } = schema;
    if (items?.properties) for (const [at, item] of next.entries()) keepEmptyFields(items, item, old[at]);
  } else if (isJsonObject(next) && isJsonObject(old)) {
    for (const [name, member] of Object.entries(schema.properties ?? {})) {
      const before = old[name];
      if (before === undefined) continue;
      if ((next[name] ?? undefined) !== undefined) keepEmptyFields(member, next[name], before);
      else if (isAbsentWhenEmpty(member, before)) next[name] = before;
    }
  }
}

/** Returns whether the value is empty and equivalent to leaving the field unset. */
export function isAbsentWhenEmpty(schema: JsonSchema, value: unknown): boolean {
  const meaning = schema[absentMeans] ?? (typeof value === 'number' ? 'other' : 'empty');
  if (meaning !== 'empty') return false;
  if (isJsonObject(value)) return !schema.properties && Object.keys(value).length === 0;
  return value === false || value === 0 || value === '' || (Array.isArray(value) && value.length === 0);
}
