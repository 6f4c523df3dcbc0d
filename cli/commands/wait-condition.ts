/**
 * Parses the conditions of `wait --for=…` and checks whether an object satisfies them. Has no side effects.
 */
import type { Condition } from '../../api/meta/conditions.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { evaluate, valueText } from '../output/jsonpath.ts';
import { parsePath } from '../output/jsonpath-parser.ts';

export interface WaitCondition {
  /** The condition as shown in messages, such as `condition Ready`. */
  text: string;
  /** The text printed when the condition is met: `condition met`, `deleted` or `created`. */
  successMessage: string;
  /** Whether the object is allowed not to exist when the wait starts. */
  mayBeAbsent: boolean;
  holds: (object: AnyObject | undefined) => boolean;
}

/**
 * Parses the conditions and combines them. The combined condition is met as soon as any one of them is met.
 * Throws UsageError if the list is empty or a condition is invalid.
 */
export function parseWaitConditions(texts: readonly string[]): WaitCondition {
  const conditions = texts.map(parseWaitCondition);
  const [first] = conditions;
  if (first === undefined)
    throw new UsageError(
      "specify a condition, such as --for=condition=Ready, --for=delete or --for=jsonpath='{.status.phase}'=Running",
    );
  if (conditions.length === 1) return first;
  return {
    text: conditions.map(({ text }) => text).join(' or '),
    successMessage: 'condition met',
    mayBeAbsent: conditions.some(({ mayBeAbsent }) => mayBeAbsent),
    holds: (object) => conditions.some(({ holds }) => holds(object)),
  };
}

/**
 * Parses the value of the `--for` flag: `delete`, `create`, `condition=…` or `jsonpath=…`. Throws UsageError
 * for any other value.
 */
export function parseWaitCondition(text: string): WaitCondition {
  if (text === 'delete')
    return {
      text: 'deletion',
      successMessage: 'deleted',
      mayBeAbsent: true,
      holds: (object) => object === undefined,
    };
  if (text === 'create')
    return {
      text: 'creation',
      successMessage: 'created',
      mayBeAbsent: true,
      holds: (object) => object !== undefined,
    };
  const [, type, rest] = /^(condition|jsonpath)=(.+)$/s.exec(text) ?? [];
  if (type === 'condition') return conditionHolds(rest ?? '');
  if (type === 'jsonpath') return jsonPathHolds(rest ?? '');
  throw new UsageError(
    `--for: expected delete, create, condition=NAME[=VALUE] or jsonpath='{PATH}'[=VALUE], got ${JSON.stringify(text)}`,
  );
}

function conditionHolds(text: string): WaitCondition {
  const equals = text.indexOf('=');
  const name = (equals < 0 ? text : text.slice(0, equals)).toLowerCase();
  const value = (equals < 0 ? 'true' : text.slice(equals + 1)).toLowerCase();
  return {
    text: `condition ${text}`,
    successMessage: 'condition met',
    mayBeAbsent: false,
    holds: (object) => {
      const conditions = (object?.status?.['conditions'] ?? []) as Condition[];
      const found = conditions.find(({ type }) => type.toLowerCase() === name);
      return found?.status.toLowerCase() === value && isCurrent(found, object);
    },
  };
}

/**
 * Returns whether the condition reflects the object's current generation. A condition computed from an older
 * spec is stale.
 */
function isCurrent({ observedGeneration }: Condition, object: AnyObject | undefined): boolean {
  const { generation } = object?.metadata ?? {};
  return observedGeneration === undefined || generation === undefined || observedGeneration >= generation;
}

function jsonPathHolds(text: string): WaitCondition {
  const [, braced, bracedValue] = /^(\{.*\})(?:=(.*))?$/s.exec(text) ?? [];
  const equals = text.indexOf('=');
  const bare = equals < 0 ? text : text.slice(0, equals);
  const path = parsePath(braced ?? bare);
  const value = braced === undefined ? (equals < 0 ? undefined : text.slice(equals + 1)) : bracedValue;
  const wanted = value === undefined ? undefined : unquoted(value);
  return {
    text: `jsonpath ${text}`,
    successMessage: 'condition met',
    mayBeAbsent: false,
    holds: (object) => {
      const values = object === undefined ? [] : evaluate(path, object);
      return wanted === undefined ? values.length > 0 : values.some((found) => valueText(found) === wanted);
    },
  };
}

function unquoted(text: string): string {
  return /^(["']).*\1$/s.test(text) ? text.slice(1, -1) : text;
}
