/** Keeps the keys of a Map short if they are derived from a user's input. */
import { createHash } from 'node:crypto';

/**
 * Returns a key for a Map: the text itself, or its hash if it is long. V8 hashes a string of 16,384 characters
 * or more by its length alone, so each lookup would compare it with all keys of that length.
 */
export function shortKey(text: string): string {
  return text.length <= 8192 ? text : createHash('sha256').update(text).digest('base64');
}
