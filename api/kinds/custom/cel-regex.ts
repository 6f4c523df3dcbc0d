/** CEL's regular expression functions. They use RE2, so one search takes time linear in the text's length. */
import type { Environment } from '@marcbachmann/cel-js';
import { compilePattern, compileWork, patternSize } from './regular-expression.ts';

/**
 * The name of the linear-time function that replaces CEL's `matches`. The CEL library's own `matches` uses
 * JavaScript's RegExp, which backtracks.
 */
export const linearMatch = 'matchesInLinearTime';

/** Limits the number of matches times the text's length in `findAll`, where each search may read the whole text. */
const maxSearchedCharacters = 10_000_000;

/** The CEL budget cannot interrupt a regex compilation or search, so these limit each to about 0.1 to 0.3 s. */
const maxCompileWork = 50_000;
const maxSearchWork = 5_000_000;
/** Patterns up to this size may search text of any length, because they rarely have many states active at once. */
const ordinarySize = 300;

/** Throws if the pattern is invalid or too expensive. */
function compileFor(text: string, pattern: string): ReturnType<typeof compilePattern> {
  if (pattern.length > maxCompileWork || compileWork(pattern) > maxCompileWork)
    throw new Error('the regular expression is too complex; use a shorter one with smaller repeat counts');
  const size = patternSize(pattern);
  if (size > ordinarySize && size * text.length > maxSearchWork)
    throw new Error(`the regular expression is too complex for a text of ${text.length} characters`);
  return compilePattern(pattern);
}

export function regularExpressions(environment: Environment): void {
  const matches = (text: string, pattern: string): boolean => compileFor(text, pattern).test(text);
  environment
    .registerFunction(`string.${linearMatch}(string): bool`, matches)
    .registerFunction('matches(string, string): bool', matches)
    .registerFunction(
      'string.find(string): string',
      (text: string, pattern: string) => findAll(text, pattern, 1n)[0] ?? '',
    )
    .registerFunction('string.findAll(string): list<string>', findAll)
    .registerFunction('string.findAll(string, int): list<string>', findAll);
}

/** Returns at most `limit` matches, or all of them if `limit` is negative. */
function findAll(text: string, pattern: string, limit = -1n): string[] {
  const matcher = compileFor(text, pattern).matcher(text);
  const found: string[] = [];
  let lastEnd = -1;
  while (found.length !== Number(limit) && matcher.find()) {
    if (found.length * text.length > maxSearchedCharacters)
      throw new Error(`findAll() found too many matches in a text of ${text.length} characters`);
    // As in Go, an empty match directly after another match does not count.
    if (matcher.end() !== lastEnd) found.push(text.slice(matcher.start(), matcher.end()));
    lastEnd = matcher.end();
  }
  return found;
}
