/** CEL's regular expression functions. They use RE2, so one search takes time linear in the text's length. */
import type { Environment } from '@marcbachmann/cel-js';
import { compilePattern } from './regular-expression.ts';

/**
 * The name of the linear-time function that replaces CEL's `matches`. The CEL library's own `matches` uses
 * JavaScript's RegExp, which backtracks.
 */
export const linearMatch = 'matchesInLinearTime';

/** Each search of `findAll` may read the rest of the text, so this limits the matches times the text's length. */
const maxSearchedCharacters = 10_000_000;

export function regularExpressions(environment: Environment): void {
  const matches = (text: string, pattern: string): boolean => compilePattern(pattern).test(text);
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
  const matcher = compilePattern(pattern).matcher(text);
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
