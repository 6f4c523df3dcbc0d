/**
 * Compiles the regular expressions of schemas and CEL with RE2, and estimates the cost of compiling and searching.
 * A search takes at most one step for each pair of a character and an instruction.
 */
import { RE2JS } from 're2js';
import { RecentMap } from '../../../lib/recent-map.ts';

const compiled = new RecentMap<string, RE2JS>(200);
/** Compiled patterns with more instructions than this are not cached, so that the cache stays small. */
const maxKeptSize = 5000;

/** Throws if the pattern is invalid. */
export function compilePattern(pattern: string): RE2JS {
  const expression = compiled.get(pattern) ?? RE2JS.compile(pattern);
  if (expression.programSize() <= maxKeptSize) compiled.set(pattern, expression);
  return expression;
}

/** Matches an escape, a character class, a repeat count or any other character. */
const token = /\\[pPx]\{[^{}]*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*\]?|\{(\d+)(?:,(\d*))?\}|./gs;

/** Estimates the number of instructions of a pattern without compiling it: `(ab){100}` has about 400. */
export function patternSize(pattern: string): number {
  const outer: number[] = [];
  let [size, last] = [0, 0];
  for (const [text, least, most] of pattern.matchAll(token)) {
    if (text === '(') {
      outer.push(size);
      [size, last] = [0, 0];
    } else if (text === ')') {
      last = size + 2;
      size = (outer.pop() ?? 0) + last;
    } else if (least === undefined) {
      size++;
      if (!'*+?'.includes(text)) last = 1;
    } else {
      const repeats = Math.max(1, Number(most || least));
      size += last * (repeats - 1);
      last *= repeats;
    }
  }
  return outer.reduce((sum, each) => sum + each, size);
}

/** Estimates the work of compiling a pattern, in instructions. */
export function compileWork(pattern: string): number {
  const count = (part: RegExp): number => pattern.match(part)?.length ?? 0;
  // To ignore case, RE2 visits every character of a range, and a range beyond ASCII can have 100,000.
  const wideRanges = /\(\?[a-zA-Z]{0,4}i/.test(pattern) ? count(/-(?:\\x\{|[^ -~])/g) : 0;
  return patternSize(pattern) + 200 * count(/\\[pP]/g) + 5000 * wideRanges;
}

/** Results are cached only for texts of at least this length. A shorter text is faster to search again. */
const minRememberedLength = 1000;
const recentResults = new Map<string, Map<string, boolean>>();

/**
 * Compiles a pattern of a schema. Validation checks an invalid object up to three times to find its errors, so the
 * results for long texts are kept until the current computation ends.
 */
export function schemaPattern(pattern: string): { test(text: string): boolean; toString(): string } {
  const expression = compilePattern(pattern);
  return {
    test(text) {
      if (text.length < minRememberedLength) return expression.test(text);
      if (recentResults.size === 0) queueMicrotask(() => recentResults.clear());
      const results = recentResults.get(pattern) ?? new Map<string, boolean>();
      const matches = results.get(text) ?? expression.test(text);
      recentResults.set(pattern, results.set(text, matches));
      return matches;
    },
    // ajv tells patterns apart by this text.
    toString: () => pattern,
  };
}
