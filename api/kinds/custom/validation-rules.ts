/**
 * Evaluates the CEL rules (`x-kubernetes-validations`) of a CRD on objects that have passed schema
 * validation. A rule sees its field as `self` and, on updates, the previous value as `oldSelf`. List items
 * have an `oldSelf` only in lists with `x-kubernetes-list-type: map`.
 *
 * Invariant: all rules of a schema and their messages share one budget per object (cel-budget.ts).
 */

import { Optional } from '@marcbachmann/cel-js';
import { firstLineOf, tryOrUndefined } from '../../../lib/errors.ts';
import { type Cause, maxCauses } from '../../meta/api-error.ts';
import { CelBudget } from './cel-budget.ts';
import {
  type CelCompileOptions,
  type CelProgram,
  compileCel,
  optionalOf,
  type ValueSize,
} from './cel-program.ts';
import { celValue } from './cel-values.ts';
import type { CustomSchema, ValidationRule } from './custom-schema.ts';
import { parseJsonPath } from './json-path.ts';

const reasons = [
  'FieldValueInvalid',
  'FieldValueForbidden',
  'FieldValueRequired',
  'FieldValueDuplicate',
] as const;

interface CompiledRule extends ValidationRule {
  program: CelProgram;
  messageProgram: CelProgram | undefined;
}

type Compiled = ReadonlyMap<CustomSchema, CompiledRule[]>;

/** Validates the CEL rules of a schema. `path` is the schema's field path in the CRD. */
export function ruleCauses(root: CustomSchema, path: string): Cause[] {
  const causes: Cause[] = [];
  visitSchemas(root, path, (schema, at) => {
    for (const [index, rule] of (schema['x-kubernetes-validations'] ?? []).entries()) {
      const field = `${at}.x-kubernetes-validations[${index}]`;
      for (const [name, message] of problemsOf(rule, schema))
        causes.push({ field: `${field}.${name}`, message, reason: 'FieldValueInvalid' });
    }
  });
  return causes.slice(0, maxCauses);
}

function* problemsOf(
  rule: ValidationRule,
  schema: CustomSchema,
): Generator<[field: string, problem: string]> {
  const attempt = (act: () => unknown): string | undefined => {
    try {
      act();
      return undefined;
    } catch (error) {
      return `compilation failed: ${firstLineOf(error)}`;
    }
  };
  if (typeof rule?.rule !== 'string' || rule.rule.trim() === '')
    return yield ['rule', 'must be a CEL expression'];
  const problem = attempt(() => compileRule(rule, schema));
  if (problem !== undefined) yield ['rule', problem];
  else if (rule.optionalOldSelf !== undefined && !compileRule(rule, schema).names.has('oldSelf'))
    yield ['optionalOldSelf', 'may not be set if oldSelf is not used in rule'];
  if (rule.messageExpression !== undefined) {
    const broken = attempt(() => compileMessage(rule, schema));
    if (broken !== undefined) yield ['messageExpression', broken];
  }
  if (rule.reason !== undefined && !reasons.some((reason) => reason === rule.reason))
    yield ['reason', `must be one of ${reasons.join(', ')}`];
  if (rule.fieldPath !== undefined && parseJsonPath(rule.fieldPath)?.plainNames === undefined)
    yield ['fieldPath', 'must be a JSON path of field names only, such as .spec.replicas'];
}

function compileRule(rule: ValidationRule, schema: CustomSchema): CelProgram {
  return compileCel(rule.rule, { ...termsOf(rule, schema), result: 'bool' });
}

function termsOf({ optionalOldSelf = false }: ValidationRule, schema: CustomSchema): CelCompileOptions {
  const oldSelf = optionalOldSelf ? 'optional<dyn>' : 'dyn';
  return { variables: { self: 'dyn', oldSelf }, schemas: { self: schema } };
}

function compileMessage(rule: ValidationRule, schema: CustomSchema): CelProgram | undefined {
  return rule.messageExpression === undefined
    ? undefined
    : compileCel(rule.messageExpression, { ...termsOf(rule, schema), result: 'string' });
}

type Visit = (schema: CustomSchema, path: string) => void;

function visitSchemas(schema: CustomSchema, path: string, visit: Visit): void {
  visit(schema, path);
  for (const [name, member] of Object.entries(schema.properties ?? {}))
    visitSchemas(member, `${path}.properties[${name}]`, visit);
  if (schema.items) visitSchemas(schema.items, `${path}.items`, visit);
  if (typeof schema.additionalProperties === 'object')
    visitSchemas(schema.additionalProperties, `${path}.additionalProperties`, visit);
}

/**
 * Compiles a schema's CEL validation rules into one function. That function takes a value and its previous
 * version, and returns the validation errors. If the schema has no rules, returns undefined instead of a
 * function.
 */
export function ruleChecker(root: CustomSchema): ((value: unknown, old: unknown) => Cause[]) | undefined {
  const compiled = new Map<CustomSchema, CompiledRule[]>();
  visitSchemas(root, '', (schema) => {
    const rules = schema['x-kubernetes-validations'] ?? [];
    if (rules.length === 0) return;
    compiled.set(
      schema,
      rules.map((rule) => ({
        ...rule,
        program: compileRule(rule, schema),
        messageProgram: compileMessage(rule, schema),
      })),
    );
  });
  if (compiled.size === 0) return undefined;
  return (value, old) => {
    const check: Check = { compiled, causes: [], budget: new CelBudget() };
    checkValue({ schema: root, value, old, path: '' }, check);
    return check.causes;
  };
}

interface Check {
  compiled: Compiled;
  causes: Cause[];
  budget: CelBudget;
}

interface Place {
  schema: CustomSchema;
  value: unknown;
  old: unknown;
  path: string;
}

function checkValue(place: Place, check: Check): void {
  const { schema, value } = place;
  if (value === undefined || value === null || check.causes.length >= maxCauses) return;
  const rules = check.compiled.get(schema);
  if (rules) checkRules(rules, place, check);
  if (Array.isArray(value)) checkItems(place, value, check);
  else if (typeof value === 'object') checkMembers(place, value as Record<string, unknown>, check);
}

function checkMembers({ schema, old, path }: Place, value: Record<string, unknown>, check: Check): void {
  const before = (typeof old === 'object' && old !== null ? old : {}) as Record<string, unknown>;
  for (const [name, member] of Object.entries(value)) {
    const { properties = {} } = schema;
    const known = Object.hasOwn(properties, name) ? properties[name] : undefined;
    const inner =
      known ?? (typeof schema.additionalProperties === 'object' ? schema.additionalProperties : undefined);
    if (!inner) continue;
    const at = known ? (path === '' ? name : `${path}.${name}`) : `${path}[${name}]`;
    checkValue({ schema: inner, value: member, old: before[name], path: at }, check);
  }
}

function checkItems({ schema, old, path }: Place, items: unknown[], check: Check): void {
  const { items: itemSchema } = schema;
  if (!itemSchema) return;
  const keys = schema['x-kubernetes-list-type'] === 'map' ? schema['x-kubernetes-list-map-keys'] : undefined;
  const before = new Map<string, unknown>();
  if (keys && Array.isArray(old)) for (const item of old) before.set(mapKey(item, keys), item);
  for (const [index, value] of items.entries()) {
    const previous = keys ? before.get(mapKey(value, keys)) : undefined;
    checkValue({ schema: itemSchema, value, old: previous, path: `${path}[${index}]` }, check);
  }
}

/** Returns the key that identifies an item in a list of type `map`. */
export function mapKey(item: unknown, keys: readonly string[]): string {
  const object = (item ?? {}) as Record<string, unknown>;
  return JSON.stringify(keys.map((key) => object[key] ?? null));
}

function checkRules(rules: readonly CompiledRule[], { schema, value, old, path }: Place, check: Check): void {
  const self = celValue(schema, value);
  const oldSelf = old === undefined || old === null ? undefined : celValue(schema, old);
  const size = sizeOf([value, old]);
  for (const rule of rules) {
    if (rule.program.names.has('oldSelf') && oldSelf === undefined && rule.optionalOldSelf !== true) continue;
    const variables = { self, oldSelf: rule.optionalOldSelf ? optionalOf(oldSelf) : oldSelf };
    const message = failureOf(rule, { variables, size, budget: check.budget });
    if (message === undefined) continue;
    check.causes.push({ field: fieldOf(rule, path), message, reason: reasonOf(rule) });
    if (check.budget.isExceeded) return;
  }
}

interface RuleInput {
  variables: Readonly<Record<string, unknown>>;
  size: ValueSize;
  budget: CelBudget;
}

/** Evaluates a rule and returns its failure message, or undefined if it passes. */
function failureOf(rule: CompiledRule, input: RuleInput): string | undefined {
  const { variables, size, budget } = input;
  try {
    budget.expect(rule.program.costOf(size));
    if (rule.program.run(variables, budget) === true) return undefined;
  } catch (error) {
    return budget.isExceeded
      ? `rule ${JSON.stringify(rule.rule)} would take too long on an object of this size`
      : `rule ${JSON.stringify(rule.rule)} could not be evaluated: ${firstLineOf(error)}`;
  }
  return ruleMessage(rule, input) ?? rule.message ?? `failed rule: ${rule.rule}`;
}

/**
 * Evaluates `messageExpression`. Errors are ignored so that they do not hide the validation failure itself.
 */
function ruleMessage({ messageProgram }: CompiledRule, { variables, budget }: RuleInput): string | undefined {
  const message = tryOrUndefined(() => messageProgram?.run(variables, budget));
  return typeof message === 'string' && message.trim() !== '' ? message : undefined;
}

function fieldOf({ fieldPath = '' }: ValidationRule, path: string): string {
  const names = parseJsonPath(fieldPath)?.plainNames ?? [];
  return [path, ...names].filter((part) => part !== '').join('.');
}

function reasonOf({ reason }: ValidationRule): Cause['reason'] {
  return reasons.find((known) => known === reason) ?? 'FieldValueInvalid';
}

/** Returns the lengths of the longest list or map, and of the longest string, within a value. */
export function sizeOf(root: unknown): ValueSize {
  const size = { members: 0, text: 0 };
  const pending = [root];
  // A CEL value can contain the same list many times, and a policy's `variables` can contain itself.
  const seen = new Set<object>();
  while (pending.length > 0) {
    const value = pending.pop();
    if (typeof value === 'string') size.text = Math.max(size.text, value.length);
    if (typeof value !== 'object' || value === null || seen.has(value)) continue;
    seen.add(value);
    const members = membersOf(value);
    size.members = Math.max(size.members, members.length);
    for (const member of members) pending.push(member);
  }
  return size;
}

/** The value of a policy variable can be any CEL value, not only JSON. */
function membersOf(value: object): unknown[] {
  if (value instanceof Optional) return value.hasValue() ? [value.value()] : [];
  return value instanceof Map ? [...value.values()] : Object.values(value);
}
