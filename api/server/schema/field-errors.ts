/**
 * Formats validation errors as Kubernetes does: converts ajv errors to causes with field paths, and combines
 * causes into one Invalid error.
 */

import type { ErrorObject } from 'ajv';
import { durationMs } from '../../../lib/duration.ts';
import { requiredValue } from '../../kinds/causes.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { errorHint, expectedValue } from '../../kinds/shapes.ts';
import { ApiError, type Cause, maxCauses } from '../../meta/api-error.ts';
import { fieldPath, valueAt } from '../../meta/field-path.ts';
import type { AnyObject } from '../../meta/object-meta.ts';

const maxShownValue = 120;

/**
 * Converts ajv errors to one cause per invalid field. Errors from the branches of an `anyOf` or `oneOf` are
 * collapsed into one.
 */
export function causesOf(errors: readonly ErrorObject[]): Cause[] {
  const causes = new Map<string, Cause>();
  for (const error of errors) {
    if (/\/(?:anyOf|oneOf)\//.test(error.schemaPath)) continue;
    const cause = causeOf(error);
    const key = `${cause.field} ${cause.message}`;
    if (!causes.has(key)) causes.set(key, cause);
    if (causes.size >= maxCauses) break;
  }
  return [...causes.values()];
}

function causeOf(error: ErrorObject): Cause {
  const field = fieldPath(error.instancePath);
  if (error.keyword === 'required') {
    const name = String(error.params['missingProperty']).replaceAll('~', '~0').replaceAll('/', '~1');
    return requiredValue(fieldPath(`${error.instancePath}/${name}`));
  }
  if (error.keyword === 'enum') {
    const allowed = (error.params['allowedValues'] as unknown[]).map((value) => JSON.stringify(value));
    return {
      field,
      message: `Unsupported value: ${shown(error.data)}: supported values: ${allowed.join(', ')}${hintOf(error)}`,
      reason: 'FieldValueNotSupported',
    };
  }
  const subject =
    error.keyword === 'maxItems'
      ? `Too many: ${(error.data as unknown[]).length}`
      : `Invalid value: ${shown(error.data)}`;
  return {
    field,
    message: `${subject}: ${ruleOf(error)}${hintOf(error)}`,
    reason: 'FieldValueInvalid',
  };
}

type Advice = { [errorHint]?: string; [expectedValue]?: string };

function hintOf(error: ErrorObject): string {
  const { keyword, parentSchema = {} } = error;
  if (keyword !== 'type' && keyword !== 'enum') return '';
  const hint = (parentSchema as Advice)[errorHint] ?? secondsHint(error);
  return hint === undefined ? '' : `; ${hint}`;
}

/** Returns a hint for a duration in a field that takes seconds, such as `periodSeconds: 5m`. */
function secondsHint({ instancePath, data }: ErrorObject): string | undefined {
  if (typeof data !== 'string' || data.length > maxShownValue || !/Seconds\w*$/.test(instancePath))
    return undefined;
  const ms = durationMs(data);
  return ms === undefined ? undefined : `write the number of seconds, ${Math.ceil(ms / 1000)}`;
}

const typeNames: Record<string, string> = {
  integer: 'an integer',
  number: 'a number',
  string: 'a string',
  boolean: 'true or false',
  object: 'an object',
  array: 'a list',
};

function ruleOf({ keyword, params, parentSchema = {}, message = 'is not valid' }: ErrorObject): string {
  if (parentSchema['format'] === 'quantity') return 'must be a quantity such as 500m, 1.5, 64Mi or 2Gi';
  const { [expectedValue]: expected } = parentSchema as Advice;
  if (expected !== undefined && (keyword === 'type' || keyword === 'pattern')) return `must be ${expected}`;
  switch (keyword) {
    case 'type':
      return `must be ${[params['type']]
        .flat()
        .map((type) => typeNames[String(type)] ?? type)
        .join(' or ')}`;
    case 'minimum':
      return `must be greater than or equal to ${params['limit']}`;
    case 'maximum':
      return `must be less than or equal to ${params['limit']}`;
    case 'maxItems':
      return `must have at most ${params['limit']} items`;
    case 'minItems':
      return `must have at least ${params['limit']} item${params['limit'] === 1 ? '' : 's'}`;
    case 'maxLength':
      return `may not be longer than ${params['limit']} characters`;
    case 'format':
      return params['format'] === 'date-time' ? 'must be a time such as 2030-01-31T12:00:00Z' : message;
    case 'anyOf':
      return alternatives(parentSchema);
    default:
      return message;
  }
}

function alternatives(schema: Record<string, unknown>): string {
  const branches = (schema['anyOf'] ?? []) as { type?: string; pattern?: string }[];
  if (!branches.some(({ type }) => type !== undefined))
    return 'must match at least one of the schemas listed in anyOf';
  const words = branches.map(({ type = 'value', pattern }) => {
    if (pattern !== undefined)
      return pattern.includes('%') ? 'a percentage such as 25%' : `a string matching ${pattern}`;
    return type === 'integer' ? 'a whole number of 0 or more' : (typeNames[type] ?? type);
  });
  return `must be ${words.join(' or ')}`;
}

/** Formats a value for an error message. Objects and lists can be huge, so they are only summarized. */
function shown(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (typeof value === 'object' && value !== null) return 'an object';
  const text =
    JSON.stringify(typeof value === 'string' ? value.slice(0, maxShownValue + 1) : value) ?? 'nothing';
  return text.length <= maxShownValue ? text : `${text.slice(0, maxShownValue)}…`;
}

const completeMessage =
  /^(?:Invalid value|Required value|Unsupported value|Duplicate value|Not found|Forbidden|Too many|Too long)\b/;

/**
 * Adds the standard Kubernetes prefix to the message of a validation error, as in `Invalid value: -1: must be
 * …`. If the object is a Secret, the prefix never includes the field's value.
 */
export function completeCause(cause: Cause, object: AnyObject): Cause {
  const reason = cause.reason ?? 'FieldValueInvalid';
  if (completeMessage.test(cause.message)) return { ...cause, reason };
  if (reason === 'FieldValueForbidden') return { ...cause, reason, message: `Forbidden: ${cause.message}` };
  if (reason === 'FieldValueRequired')
    return { ...cause, reason, message: `Required value: ${cause.message}` };
  const word = reason === 'FieldValueNotSupported' ? 'Unsupported value' : 'Invalid value';
  const value = object.kind === 'Secret' ? undefined : valueAt(object, cause.field);
  const subject = typeof value === 'object' || value === undefined ? '' : `${shown(value)}: `;
  return { ...cause, reason, message: `${word}: ${subject}${cause.message}` };
}

/**
 * Builds an Invalid error such as `Job.gantry.dev "web" is invalid: spec.replicas: Invalid value: -1: must be
 * …`. Multiple causes are listed in brackets.
 */
export function invalidError(
  { kind, group }: Pick<AnyKind, 'kind' | 'group'>,
  name: string,
  causes: readonly Cause[],
): ApiError {
  const lines = causes.map(({ field, message }) => `${field}: ${message}`);
  const list = lines.length === 1 ? lines[0] : `[${lines.join(', ')}]`;
  const subject = group === '' ? kind : `${kind}.${group}`;
  return new ApiError('Invalid', `${subject} ${JSON.stringify(name)} is invalid: ${list}`, {
    ...(group === '' ? {} : { group }),
    kind,
    name,
    causes: [...causes],
  });
}
