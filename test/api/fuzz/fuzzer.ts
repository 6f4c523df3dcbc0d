/**
 * A grammar-based fuzzer. It generates inputs by mutating a committed corpus with the tokens of a grammar,
 * and checks a property that must hold for every input. The same seed generates the same inputs.
 *
 *   npm run fuzz                              fuzz all targets
 *   npm run fuzz -- quantity --seconds 600    fuzz one target for ten minutes
 *
 * The fuzzer minimizes a failing input. Save it as a file in `corpus/<target>/`, and every later run tries it
 * first.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import { type Random, seededRandom } from '../../../lib/random.ts';
import { mutate } from './mutation.ts';

export interface Target {
  name: string;
  /** The grammar tokens that mutations insert into inputs. */
  words: readonly string[];
  /** Throws if the property does not hold. Rejecting the input with an ApiError counts as a pass. */
  check(input: string): void;
}

export interface Failure {
  input: string;
  error: unknown;
}

const corpusRoot = new URL('./corpus/', import.meta.url).pathname;

/**
 * Reads the target's corpus files as latin1 (one character per byte), because inputs may contain arbitrary
 * bytes.
 */
export function corpusOf({ name }: Pick<Target, 'name'>): string[] {
  const directory = join(corpusRoot, name);
  return readdirSync(directory)
    .sort()
    .map((file) => readFileSync(join(directory, file), 'latin1'));
}

/** Tries every corpus input, then mutated inputs for as long as `goOn` returns true. */
export function fuzz(
  target: Target,
  { seed, goOn }: { seed: number; goOn: (tried: number) => boolean },
): { tried: number; failure: Failure | undefined } {
  const corpus = corpusOf(target);
  const random = seededRandom(seed);
  for (let tried = 0; ; tried++) {
    if (tried >= corpus.length && !goOn(tried)) return { tried, failure: undefined };
    const input = corpus[tried] ?? mutate(corpus, target.words, random);
    const error = problemWith(target, input);
    if (error !== undefined) return { tried, failure: minimal(target, { input, error }) };
  }
}

/** Returns the error that `check` threw, or undefined if it passed or rejected the input with an ApiError. */
function problemWith({ check }: Target, input: string): unknown {
  try {
    check(input);
  } catch (error) {
    if (!(error instanceof ApiError)) return error ?? new Error('something undefined was thrown');
  }
  return undefined;
}

/** Minimizes a failing input by removing chunks for as long as it still fails. */
function minimal(target: Target, failure: Failure): Failure {
  let smallest = failure;
  for (
    let size = Math.ceil(failure.input.length / 2);
    size >= 1;
    size = size === 1 ? 0 : Math.ceil(size / 2)
  ) {
    for (let at = 0; at + size <= smallest.input.length;) {
      const input = smallest.input.slice(0, at) + smallest.input.slice(at + size);
      const error = problemWith(target, input);
      if (error === undefined) at += size;
      else smallest = { input, error };
    }
  }
  return smallest;
}

export function pick<T>(items: readonly T[], random: Random): T {
  return items[Math.floor(random.next() * items.length)]!;
}

/** Throws an error that shows both values if they differ as JSON. Used by the checks of fuzz targets. */
export function requireSame(what: string, left: unknown, right: unknown): void {
  const [a, b] = [left, right].map((value) => JSON.stringify(value, bigintsAsText));
  if (a !== b) throw new Error(`${what}: ${a?.slice(0, 500)} is not ${b?.slice(0, 500)}`);
}

function bigintsAsText(_name: string, value: unknown): unknown {
  return typeof value === 'bigint' ? `${value}n` : value;
}
