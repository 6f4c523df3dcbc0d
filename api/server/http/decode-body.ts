/**
 * Decodes a request body as JSON and rejects unsafe input. All checks happen here, once:
 *
 * - The size, encoding, nesting depth and number of values. These are checked before parsing, because parsing
 *   could block the event loop.
 * - Fields named `__proto__`.
 * - Duplicate keys, where the last value would silently win, unless the caller reports them itself.
 * - Numbers and characters that cannot be stored without loss.
 *
 * Invariant: the result is unchanged by JSON.parse(JSON.stringify(value)).
 */

import { isUtf8 } from 'node:buffer';
import { InputBudget, InputLimitError, objectLimits } from '../../../lib/bounded-reader.ts';
import { ApiError } from '../../meta/api-error.ts';
import { markIntegers } from '../../meta/exact-integers.ts';

export const maxBodyBytes = 3 * 1024 * 1024;
export const maxDepth = objectLimits.depth;
/** The maximum number of duplicate fields that are reported for one body. */
export const maxDuplicates = 20;

/**
 * Decodes a JSON request body into an object, or an array in the case of a JSON patch. Throws ApiError
 * BadRequest or RequestEntityTooLarge. If `duplicates` is given, a repeated field keeps its last value, and a
 * message about it is added to that list.
 */
export function decodeJson(body: Buffer, duplicates?: string[]): unknown {
  const { value, largeNumberAt } = inspected(body, duplicates);
  if (largeNumberAt !== undefined) throw tooLarge(largeNumberAt);
  return value;
}

/** Like `decodeJson`, but accepts numbers beyond 2^53, and marks the 64-bit integers that would lose digits. */
export function decodeExactJson(body: Buffer, duplicates?: string[]): unknown {
  const { value, largeNumberAt } = inspected(body, duplicates);
  return largeNumberAt === undefined ? value : JSON.parse(markIntegers(body.toString()));
}

function tooLarge(place: string): ApiError {
  return malformed(`${place} is a number beyond 2^53, which cannot be stored without losing precision`);
}

function inspected(
  body: Buffer,
  duplicates?: string[],
): { value: object; largeNumberAt: string | undefined } {
  if (body.length > maxBodyBytes)
    throw new ApiError(
      'RequestEntityTooLarge',
      `the request body is over the limit of ${maxBodyBytes} bytes`,
    );
  const members = withinBodyLimits(() => new InputBudget().countJson(body));
  const text = decodeUtf8(body);
  const value = parse(text);
  if (typeof value !== 'object' || value === null) throw malformed('it must be a JSON object');
  // Detect duplicate keys by comparing two field counts. The budget counted every field in the raw text, but
  // JSON.parse keeps only one field per key. The counts therefore differ if a key is repeated.
  const inspection = new Inspection(text);
  if (inspection.members(value) !== members)
    noteDuplicates(
      duplicatePaths(text).map((path) => `duplicate field ${JSON.stringify(path)}`),
      duplicates,
    );
  return { value, largeNumberAt: inspection.largeNumberAt };
}

/** Adds messages about repeated fields to the caller's list. Throws ApiError BadRequest if the caller has none. */
export function noteDuplicates(found: readonly string[], duplicates: string[] | undefined): void {
  if (duplicates) duplicates.push(...found);
  else if (found.length > 0) throw malformed(found.join(', '));
}

function malformed(problem: string): ApiError {
  return new ApiError('BadRequest', `invalid request body: ${problem}`);
}

/** Runs `read`, and reports a limit that it exceeds as ApiError BadRequest. */
export function withinBodyLimits<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof InputLimitError ? malformed(error.message) : error;
  }
}

function decodeUtf8(body: Buffer): string {
  if (!isUtf8(body)) throw malformed('it is not UTF-8');
  return body.toString();
}

function parse(text: string): unknown {
  if (text.trim() === '') throw malformed('it is empty');
  try {
    return JSON.parse(text);
  } catch (error) {
    throw malformed(`it is not JSON: ${error instanceof Error ? error.message : ''}`);
  }
}

/**
 * Matches a JSON escape for a UTF-16 surrogate, such as `\ud800`. Valid UTF-8 cannot contain surrogates
 * directly, so a body without such an escape has no unpaired surrogates.
 */
const surrogateEscape = /\\u[dD][89a-fA-F]/;

/**
 * Walks a parsed value and rejects anything that cannot be stored without loss. Tracks the field path for
 * error messages.
 */
class Inspection {
  readonly #path: (string | number)[] = [];
  readonly #mayHaveSurrogates: boolean;
  /** The path of the first number beyond 2^53. */
  largeNumberAt: string | undefined;

  constructor(text: string) {
    this.#mayHaveSurrogates = surrogateEscape.test(text);
  }

  /** Returns the total number of fields of all objects in `value`. */
  members(value: object): number {
    let count = 0;
    if (Array.isArray(value)) {
      for (let index = 0; index < value.length; index++) count += this.#enter(index, value[index]);
      return count;
    }
    for (const name of Object.keys(value)) {
      if (name === '__proto__')
        throw malformed(`the field ${this.#place(name)} is not allowed, because its name is reserved`);
      if (this.#mayHaveSurrogates) this.#checkText(name);
      count += 1 + this.#enter(name, (value as Record<string, unknown>)[name]);
    }
    return count;
  }

  #enter(place: string | number, value: unknown): number {
    if (typeof value === 'string' && !this.#mayHaveSurrogates) return 0;
    this.#path.push(place);
    let count = 0;
    if (typeof value === 'object' && value !== null) count = this.members(value);
    else if (typeof value === 'number') this.#checkNumber(value);
    else if (typeof value === 'string') this.#checkText(value);
    this.#path.pop();
    return count;
  }

  #checkNumber(value: number): void {
    if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return;
    if (!Number.isFinite(value)) throw tooLarge(this.#place());
    this.largeNumberAt ??= this.#place();
  }

  #checkText(text: string): void {
    if (/\p{Surrogate}/u.test(text))
      throw malformed(`${this.#place()} contains an unpaired UTF-16 surrogate`);
  }

  #place(...last: string[]): string {
    return [...this.#path, ...last].join('.').slice(0, 200);
  }
}

/**
 * Throws BadRequest if a value is nested too deeply. `decodeJson` checks the depth of the request body only.
 * A patch can make the resulting object deeper than that, so the object must be checked again after patching.
 */
export function requireBoundedDepth(root: unknown): void {
  let level = [root];
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > maxDepth + 1) throw malformed(`it is nested deeper than ${maxDepth} levels`);
    level = level.flatMap((value) =>
      typeof value === 'object' && value !== null ? Object.values(value) : [],
    );
  }
}

/** An object or list that is open at some position of a JSON text. */
interface Level {
  /** The current key of an object, or the current index of a list. */
  place: string | number;
  /** How often each key has occurred. */
  counts?: Map<string, number>;
}

/** Returns the paths of the keys that occur more than once in one object of a valid JSON text. */
function duplicatePaths(text: string): string[] {
  const paths: string[] = [];
  const levels: Level[] = [];
  let lastString = '';
  for (let at = 0; at < text.length && paths.length < maxDuplicates; at++) {
    const character = text[at];
    const level = levels.at(-1);
    if (character === '{') levels.push({ place: '', counts: new Map() });
    else if (character === '[') levels.push({ place: 0 });
    else if (character === '}' || character === ']') levels.pop();
    else if (character === ',' && typeof level?.place === 'number') level.place++;
    else if (character === '"') {
      const start = at;
      at = endOfText(text, at);
      lastString = text.slice(start, at + 1);
    } else if (character === ':' && level?.counts) {
      level.place = JSON.parse(lastString) as string;
      const count = (level.counts.get(level.place) ?? 0) + 1;
      level.counts.set(level.place, count);
      if (count === 2) paths.push(pathOf(levels));
    }
  }
  return paths;
}

function pathOf(levels: readonly Level[]): string {
  const steps = levels.map(({ place }) =>
    typeof place === 'number' ? `[${place}]` : `.${place.slice(0, 100)}`,
  );
  return steps.join('').replace(/^\./, '').slice(0, 300);
}

function endOfText(text: string, start: number): number {
  let at = start + 1;
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
  return at;
}
