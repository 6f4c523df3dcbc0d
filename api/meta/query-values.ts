/**
 * Parses boolean, integer and duration query parameters as the Kubernetes API server does. Shared by the API
 * server and node agents, so that both accept the same spellings. Pure functions.
 */

import { goDurationMs } from '../../lib/duration.ts';
import { ApiError } from './api-error.ts';

/**
 * Parses a boolean query parameter. Only `0` and `false` mean false. A parameter without a value, such as
 * `?watch`, means true. If the parameter is missing, returns the `absent` argument.
 */
export function flagOf(query: URLSearchParams, name: string, absent = false): boolean {
  const text = query.get(name);
  return text === null ? absent : text !== '0' && text.toLowerCase() !== 'false';
}

/**
 * Parses a signed integer parameter. Returns undefined if it is missing or empty, and throws ApiError
 * BadRequest if it is invalid.
 */
export function numberOf(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null || text === '') return undefined;
  const number = Number(text);
  if (!/^[+-]?\d+$/.test(text)) throw badParameter(name, text, 'must be a whole number');
  if (!Number.isSafeInteger(number))
    throw badParameter(
      name,
      text,
      `must be between ${Number.MIN_SAFE_INTEGER} and ${Number.MAX_SAFE_INTEGER}`,
    );
  return number;
}

/** Parses an integer parameter that must be at least `least`. */
export function countOf(query: URLSearchParams, name: string, least = 0): number | undefined {
  const number = numberOf(query, name);
  if (number !== undefined && number < least) throw badParameter(name, number, `must be at least ${least}`);
  return number;
}

/**
 * Parses a duration such as `1m30s` into milliseconds; a bare number is in seconds. Returns undefined if it
 * is missing or empty, and throws ApiError BadRequest if it is invalid.
 */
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
