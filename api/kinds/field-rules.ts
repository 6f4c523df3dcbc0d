/**
 * Turns a table of rules, which has the shape of the object that it checks, into a validation function. The
 * object must already match its schema. value-rules.ts has the rules that several kinds share.
 *
 *   rules<Example>({ spec: { 'driver!': dnsSubdomain, 'ports[]': { name: dnsLabel }, 'labels{}': labelValue } })
 */
import { sameJson } from '../../lib/json.ts';
import type { Cause } from '../meta/api-error.ts';
import { valueAt } from '../meta/field-path.ts';

export type Message = string | false | undefined;
/** Messages by the paths of fields. */
export type Messages = Record<string, Message>;

/**
 * Receives a value and its field path. Returns a message about the value itself, messages by the paths of
 * fields inside the value, or complete causes.
 */
type Check = (value: never, field: string) => Message | Readonly<Messages> | readonly Cause[];

/**
 * A check, a list of rules that all apply, or rules by field name. A field's rule applies only if the field is set.
 * After a name, `[]` applies the rule to each item of a list, `{}` to each value of a map, and `!` refuses a
 * field that is unset or empty. The key `[]` alone stands for the items of the value itself. `T` is the type of the
 * value, and a table can name only its fields.
 */
export type Rule<T = unknown> = Check | readonly Rule<T>[] | Table<T>;

type Table<T> = T extends readonly (infer Item)[]
  ? { readonly '[]': Rule<Item> }
  : T extends object
    ? { readonly [Key in `${keyof T & string}${'' | '!' | '[]' | '[]!' | '{}'}`]?: Rule<ValueAt<T, Key>> }
    : never;

type ValueAt<T, Key> = Key extends `${infer Name}!`
  ? ValueAt<T, Name>
  : Key extends `${infer Name}[]` | `${infer Name}{}`
    ? ItemOf<T[Name & keyof T]>
    : T[Key & keyof T];

type ItemOf<T> = T extends readonly (infer Item)[] ? Item : T extends object ? T[keyof T] : never;

type Validate = (value: unknown, field: string, found: Cause[]) => void;

/**
 * Returns a function that applies the rule. Its `field` is the path of the value, and empty for a whole object.
 * An unset value is valid.
 */
export function rules<T>(rule: Rule<NoInfer<T>>): (value: unknown, field?: string) => Cause[] {
  const validate = compile(rule as Rule);
  return (value, field = '') => {
    const found: Cause[] = [];
    if (value !== undefined) validate(value, field, found);
    return found;
  };
}

/** The rule of a field that only has to be set. */
export const anyValue: Rule = [];

function compile(rule: Rule): Validate {
  if (typeof rule === 'function') return compileCheck(rule);
  const parts: Validate[] = Array.isArray(rule)
    ? rule.map(compile)
    : Object.entries<Rule>(rule).map(compileField);
  return (value, field, found) => {
    for (const part of parts) part(value, field, found);
  };
}

function compileCheck(check: Check): Validate {
  return (value, field, found) => {
    const result = check(value as never, field);
    if (!result) return;
    if (typeof result === 'string') found.push(causeAt(field, result));
    else if (Array.isArray(result)) for (const cause of result) found.push(cause);
    else
      for (const [name, message] of Object.entries(result))
        if (message) found.push(causeAt(inside(field, name), message));
  };
}

function compileField([key, rule]: [string, Rule]): Validate {
  const [name, validate] = [key.replace(/[[\]{}!]/g, ''), compile(rule)];
  const [isRequired, isCollection] = [key.includes('!'), /[[{]/.test(key)];
  return (holder, holderField, found) => {
    const value = name === '' ? holder : ((holder as Record<string, unknown>)[name] ?? undefined);
    if (isRequired && isEmpty(value)) found.push(causeAt(inside(holderField, name), 'Required value'));
    else if (value === undefined) return;
    else if (!isCollection) validate(value, inside(holderField, name), found);
    else
      for (const [at, item] of Object.entries(value as object))
        validate(item, `${inside(holderField, name)}[${at}]`, found);
  };
}

const isEmpty = (value: unknown): boolean =>
  value === undefined || value === '' || (Array.isArray(value) && value.length === 0);

const inside = (field: string, name: string): string =>
  field === '' || name === '' || name.startsWith('[') ? field + name : `${field}.${name}`;

const reasonsByPrefix: readonly [prefix: string, Cause['reason']][] = [
  ['Required value', 'FieldValueRequired'],
  ['Forbidden', 'FieldValueForbidden'],
  ['Unsupported value', 'FieldValueNotSupported'],
  ['Duplicate value', 'FieldValueDuplicate'],
  ['Too long', 'FieldValueTooLong'],
];

function causeAt(field: string, message: string): Cause {
  const reason = reasonsByPrefix.find(([prefix]) => message.startsWith(prefix))?.[1];
  return { field, message, reason: reason ?? 'FieldValueInvalid' };
}

/** Refuses an update that changes one of the fields, which are paths such as `spec.driver`. */
export function changedFields(object: object, old: object | undefined, fields: readonly string[]): Cause[] {
  return fields
    .filter((field) => old && !sameJson(valueAt(object, field), valueAt(old, field)))
    .map((field) => causeAt(field, 'field is immutable'));
}
