/**
 * The typed values that flow through a workflow: parameters, arguments and outputs. All of them are JSON.
 * Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import { isJsonObject } from '../../../lib/json.ts';
import { type Cause, causeIf, maxCauses } from '../../meta/api-error.ts';
import { didYouMean } from '../../meta/field-path.ts';
import { requiredValue } from '../causes.ts';

export const valueTypes = ['string', 'integer', 'number', 'boolean', 'list', 'object'] as const;
export type ValueType = (typeof valueTypes)[number];

/** Values by name, such as the arguments of a workflow or the outputs of a step. */
export type Values = Readonly<Record<string, unknown>>;

export interface Parameter {
  name: string;
  type: ValueType;
  default?: unknown;
  enum?: unknown[];
}

const typeChecks: Record<ValueType, [description: string, matches: (value: unknown) => boolean]> = {
  string: ['a string', (value) => typeof value === 'string'],
  integer: ['an integer', Number.isSafeInteger],
  number: ['a number', Number.isFinite],
  boolean: ['true or false', (value) => typeof value === 'boolean'],
  list: ['a list', Array.isArray],
  object: ['an object', isJsonObject],
};

/** Returns why the value is not of the type, or undefined if it is. */
export function valueProblem(type: ValueType, value: unknown): string | undefined {
  const [description, matches] = typeChecks[type];
  return matches(value) ? undefined : `must be ${description}`;
}

/** Returns why the parameter cannot take the value, or undefined if it can. */
export function argumentProblem({ type, enum: choices }: Parameter, value: unknown): string | undefined {
  const isAllowed = !choices?.length || choices.some((choice) => isDeepStrictEqual(choice, value));
  if (isAllowed) return valueProblem(type, value);
  return `must be one of ${choices.map((choice) => JSON.stringify(choice)).join(', ')}`;
}

/** Returns a value as a program receives it: a string unchanged, and anything else as JSON. */
export function valueText(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/** The limits on a Workflow's values. They are below the API server's limits, to leave room for the other fields. */
const storable = { depth: 50, fields: 40_000, values: 150_000 };

/** Returns why values cannot be stored in a Workflow, as its arguments or outputs, or undefined if they can. */
export function storageProblem(values: Values, path: string): string | undefined {
  const counts = { fields: 0, values: 0 };
  const problemIn = (value: unknown, depth: number): string | undefined => {
    if (++counts.values > storable.values || counts.fields > storable.fields)
      return `has more than ${storable.values} values or ${storable.fields} fields; pass large data as artifacts`;
    if (typeof value === 'string') return textProblem(value);
    if (Number.isInteger(value) && !Number.isSafeInteger(value))
      return `contains ${value}, but a number beyond 2^53 cannot be stored; convert it with string()`;
    if (typeof value !== 'object' || value === null) return undefined;
    if (depth === storable.depth) return `is nested more than ${storable.depth} levels deep`;
    if (Object.hasOwn(value, '__proto__')) return 'contains the key __proto__, which cannot be stored';
    const keys = Array.isArray(value) ? [] : Object.keys(value);
    counts.fields += keys.length;
    let problem = keys.map(textProblem).find(Boolean);
    for (const member of Object.values(value)) problem ??= problemIn(member, depth + 1);
    return problem;
  };
  for (const [name, value] of Object.entries(values)) {
    const problem = problemIn(value, 0);
    if (problem) return `${path}.${name}: the value ${problem}`;
  }
  return undefined;
}

export function textProblem(text: string): string | undefined {
  return /\p{Surrogate}/u.test(text)
    ? 'contains an unpaired UTF-16 surrogate, which is not a character'
    : undefined;
}

/** Checks the names and the values of arguments. `path` is the field path of the arguments. */
export function argumentCauses(parameters: readonly Parameter[], given: Values, path: string): Cause[] {
  return [
    ...argumentNameCauses(parameters, given, path),
    ...parameters
      .filter(({ name }) => Object.hasOwn(given, name))
      .flatMap((parameter) =>
        causeIf(`${path}.${parameter.name}`, argumentProblem(parameter, given[parameter.name])),
      ),
  ];
}

/** Checks that each argument names a parameter, and that each parameter without a default has an argument. */
export function argumentNameCauses(parameters: readonly Parameter[], given: Values, path: string): Cause[] {
  const known = parameters.map(({ name }) => name);
  const isKnown = new Set(known);
  return [
    ...Object.keys(given)
      .filter((name) => !isKnown.has(name))
      .slice(0, maxCauses)
      .map((name, index) => ({
        field: `${path}.${name}`,
        message:
          index < maxSuggestions
            ? unknownName('parameter', name, known)
            : `unknown parameter ${JSON.stringify(name)}`,
      })),
    ...parameters
      .filter((parameter) => parameter.default === undefined && !Object.hasOwn(given, parameter.name))
      .slice(0, maxCauses)
      .map(({ name, type }) => requiredValue(`${path}.${name}`, `the ${type} parameter has no default`)),
  ];
}

const maxListedNames = 10;
/**
 * Limits the "did you mean" suggestions. Each can take 10 ms, and no other request runs while arguments are
 * checked.
 */
const maxSuggestions = 5;
/** Bounds the search for a similar name, which compares each character of a name with each of a candidate. */
const maxComparisons = 200_000;

/** Describes a reference to something that does not exist, and suggests what the user may have meant. */
export function unknownName(what: string, name: string, known: readonly string[]): string {
  const problem = `unknown ${what} ${JSON.stringify(name)}`;
  let comparisons = 0;
  const candidates = known.slice(0, 1000).filter((one) => {
    comparisons += one.length * name.length;
    return comparisons <= maxComparisons;
  });
  const similar = didYouMean(name, candidates);
  if (similar !== undefined) return `${problem} (did you mean ${JSON.stringify(similar)}?)`;
  if (known.length > maxListedNames) return problem;
  return `${problem} (${known.length === 0 ? 'there are none' : `known: ${known.join(', ')}`})`;
}
