/** Converts the JSON values of a workflow to CEL values and back. A conversion that would lose data throws. */
import { UnsignedInt } from '@marcbachmann/cel-js/evaluator';
import type { CelBudget } from '../custom/cel-budget.ts';
import { mapOf } from '../custom/cel-extension.ts';
import type { ValueType } from './values.ts';

/** Converts a JSON value to a CEL value. Whole numbers become CEL integers, unless `type` is `number`. */
export function toCel(value: unknown, type?: ValueType): unknown {
  if (typeof value === 'number')
    return type !== 'number' && Number.isSafeInteger(value) ? BigInt(value) : value;
  if (typeof value !== 'object' || value === null) return value;
  if (!Array.isArray(value)) return mapOf(Object.entries(value).map(([key, member]) => [key, toCel(member)]));
  return value.map((item) => toCel(item));
}

const maxDepth = 100;
/** The extra budget steps for copying a list or a map, which takes more time and memory than a scalar. */
const containerCost = 10;

/**
 * Returns a copy of a CEL value that JSON can represent, but whose numbers keep their CEL types. Throws an Error if
 * JSON cannot represent the value, or would need more than `maxCharacters`. Even a value that takes little memory
 * can exceed that limit, because it may contain the same list many times.
 */
export function plainValue(root: unknown, budget: CelBudget, maxCharacters: number): unknown {
  let characters = 0;
  const copy = (value: unknown, depth: number): unknown => {
    characters += typeof value === 'string' ? 2 + value.length : 2;
    if (characters > maxCharacters)
      throw new Error(
        `the value is larger than ${maxCharacters / 1024 ** 2} MiB; pass large data as artifacts`,
      );
    budget.spend(1);
    if (typeof value !== 'object' || value === null) return scalarOf(value);
    if (value instanceof Date) return value.toISOString().replace('.000Z', 'Z');
    if (value instanceof UnsignedInt) return scalarOf(value.value);
    if (depth === maxDepth) throw new Error(`the value is nested more than ${maxDepth} levels deep`);
    budget.spend(containerCost);
    if (Array.isArray(value)) return value.map((item) => copy(item, depth + 1));
    return mapOf(membersOf(value).map(([key, member]) => [copy(key, depth), copy(member, depth + 1)]));
  };
  return copy(root, 0);
}

function scalarOf(value: unknown): unknown {
  if (typeof value === 'bigint' && !Number.isSafeInteger(Number(value)))
    throw new Error(`the integer ${value} is too large; convert it with string()`);
  if (typeof value === 'number' && !Number.isFinite(value))
    throw new Error(`${value} is not a finite number`);
  return value;
}

/** Returns the entries of a CEL map. Number and bool keys become text, because JSON keys are strings. */
function membersOf(value: object): [key: string, member: unknown][] {
  if ([null, Object.prototype].includes(Object.getPrototypeOf(value))) return Object.entries(value);
  if (!(value instanceof Map))
    throw new Error('the result cannot be written as JSON; convert it with string(), base64() or orValue()');
  const members = new Map<string, unknown>();
  for (const [key, member] of value) {
    if (typeof key === 'object' && !(key instanceof UnsignedInt))
      throw new Error('the key of a map must be a string, a number or a bool');
    if (members.has(String(key))) throw new Error(`a map may not have the key ${key} with two types`);
    members.set(String(key), member);
  }
  return [...members];
}

/** Returns the JSON text of a result of `plainValue`. */
export function jsonText(plain: unknown): string {
  if (typeof plain === 'bigint') return String(plain);
  if (typeof plain !== 'object' || plain === null) return JSON.stringify(plain);
  if (Array.isArray(plain)) return `[${plain.map(jsonText).join(',')}]`;
  const members = membersOf(plain).map(([key, member]) => `${JSON.stringify(key)}:${jsonText(member)}`);
  return `{${members.join(',')}}`;
}
