/**
 * In some fields of built-in kinds, an empty value means the same as no value. Typed clients, such as Go
 * clients, omit those empty fields when they update an object. This file copies the omitted fields back from
 * the stored object, so that the omission does not count as a change.
 */

import { copyJson, isJsonObject } from '../../../lib/json.ts';
import { absentMeans } from '../../kinds/shapes.ts';
import type { JsonSchema } from './json-schema.ts';

/**
 * Keeps an update from counting as a change just because the client dropped empty fields, as Go clients do
 * (`omitempty`). For example, if the stored object `old` has `args: []` and the updated object `next` has no
 * `args`, this sets `args: []` in `next`. Modifies `next` in place.
 */
export function keepEmptyFields(schema: JsonSchema, next: unknown, old: unknown): void {
  if (Array.isArray(next) && Array.isArray(old)) {
    const { items } = schema;
    if (!items?.properties) return;
    // After an insertion or a removal, only its name shows that an item is still the same one.
    for (const [at, item] of next.entries())
      if (next.length === old.length || (item?.name !== undefined && item.name === old[at]?.name))
        keepEmptyFields(items, item, old[at]);
  } else if (isJsonObject(next) && isJsonObject(old)) {
    const { properties = {} } = schema;
    for (const name in old) {
      const before = old[name];
      if (before === undefined || !Object.hasOwn(properties, name)) continue;
      const member = properties[name]!;
      if ((next[name] ?? undefined) !== undefined) keepEmptyFields(member, next[name], before);
      else if (isAbsentWhenEmpty(member, before)) next[name] = copyJson(before);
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
