/**
 * Fields of built-in kinds that say the same when they are empty as when they are absent. Typed clients, such as Go's,
 * leave them out of an object that they write back whole: they stay as they were, so that nothing has changed.
 */

import { isJsonObject } from '../../../lib/json.ts';
import { absentMeans } from '../../kinds/shapes.ts';
import type { JsonSchema } from './json-schema.ts';

/** Puts into `next`, in place, the empty fields of `old` that it does not have. */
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

/** Whether the value is empty, and the field with it as good as absent. */
export function isAbsentWhenEmpty(schema: JsonSchema, value: unknown): boolean {
  const meaning = schema[absentMeans] ?? (typeof value === 'number' ? 'other' : 'empty');
  if (meaning !== 'empty') return false;
  if (isJsonObject(value)) return !schema.properties && Object.keys(value).length === 0;
  return value === false || value === 0 || value === '' || (Array.isArray(value) && value.length === 0);
}
