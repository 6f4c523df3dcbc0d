/**
 * The typed values that flow through a workflow: parameters, arguments and outputs. All of them are JSON.
 * Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import { isJsonObject } from '../../../lib/json.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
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
  return [
    ...Object.keys(given)
      .filter((name) => !known.includes(name))
      .map((name) => ({ field: `${path}.${name}`, message: unknownName('parameter', name, known) })),
    ...parameters
      .filter((parameter) => parameter.default === undefined && !Object.hasOwn(given, parameter.name))
      .map(({ name, type }) => requiredValue(`${path}.${name}`, `the ${type} parameter has no default`)),
  ];
}

const maxListedNames = 10;

/** Describes a reference to something that does not exist, and suggests what the user may have meant. */
export function unknownName(what: string, name: string, known: readonly string[]): string {
  const problem = `unknown ${what} ${JSON.stringify(name)}`;
  const similar = didYouMean(name, known.slice(0, 1000));
  if (similar !== undefined) return `${problem} (did you mean ${JSON.stringify(similar)}?)`;
  if (known.length > maxListedNames) return problem;
  return `${problem} (${known.length === 0 ? 'there are none' : `known: ${known.join(', ')}`})`;
}
