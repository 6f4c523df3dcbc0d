/**
 * Values in the query of a request, read as Kubernetes' API server reads them: every client's spelling of a yes, a
 * number or a duration means the same here, to the API server and to node agents. Pure.
 */

import { goDurationMs } from '../../lib/duration.ts';
import { ApiError } from './api-error.ts';

/** Every value but `0` and `false` is a yes, also none at all (`?watch`); `absent` is for a name that is not there. */
export function flagOf(query: URLSearchParams, name: string, absent = false): boolean {
  const text = query.get(name);
  return text === null ? absent : text !== '0' && text.toLowerCase() !== 'false';
}

/** With or without a sign. Undefined when it is absent or empty; throws ApiError BadRequest. */
export function numberOf(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null || text === '') return undefined;
  const number = Number(text);
  if (!/^[+-]?\d+$/.test(text)) throw badParameter(name, text, 'must be a whole number');
  if (!Number.isSafeInteger(number)) throw badParameter(name, text, 'is out of range');
  return number;
}

/** The same for what cannot be less than `least`. */
export function countOf(query: URLSearchParams, name: string, least = 0): number | undefined {
  const number = numberOf(query, name);
  if (number !== undefined && number < least) throw badParameter(name, number, `must be at least ${least}`);
  return number;
}

/** `1m30s`, in milliseconds; a number without a unit is in seconds. Undefined when it is absent or empty; throws ApiError BadRequest. */
export function durationMsOf(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null || text === '') return undefined;
  const [sign, amount] = text.startsWith('-') ? [-1, text.slice(1)] : [1, text.replace(/^\+/, '')];
  if (/^\d+$/.test(amount)) return sign * Number(amount) * 1000;
  const ms = goDurationMs(amount);
  if (ms === undefined) throw badParameter(name, text, 'must be a duration such as 30s or 1m30s');
  return sign * ms;
}

export function badParameter(name: string, value: unknown, rule: string): ApiError {
  const message = `Invalid value: ${JSON.stringify(value)}: ${rule}`;
  return new ApiError('BadRequest', `${name}: ${message}`, {
    causes: [{ field: name, message, reason: 'FieldValueInvalid' }],
  });
}
