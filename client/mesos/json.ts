/**
 * JSON encoding for the Mesos API. The parser treats null fields as unset. The encoder writes each message as
 * one line of ASCII.
 */
import { InputBudget, type InputLimits, objectLimits } from '../../lib/bounded-reader.ts';
import { unicodeEscape } from '../../lib/json.ts';

/** One call of a scheduler can launch or reconcile thousands of tasks. */
export const callLimits: InputLimits = { ...objectLimits, values: 1_000_000, fields: 1_000_000 };

/** Parses a Mesos JSON message, dropping null fields. Throws SyntaxError or InputLimitError. */
export function parseMesosJson(json: Buffer, limits = callLimits): unknown {
  new InputBudget(limits).countJson(json);
  return JSON.parse(json.toString(), withoutNulls);
}

/**
 * Encodes a message as JSON with all non-ASCII characters escaped. Each message in a Mesos stream is prefixed
 * with its length in bytes, but some clients read that length as a character count. With only ASCII
 * characters, the two numbers are equal.
 */
export function mesosJson(message: unknown): Buffer {
  return Buffer.from(JSON.stringify(message).replace(/[\u007f-\uffff]/g, unicodeEscape), 'latin1');
}

function withoutNulls(_key: string, value: unknown): unknown {
  return value === null ? undefined : value;
}
