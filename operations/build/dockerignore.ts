/**
 * Matches paths against a .dockerignore file as Docker does. Unlike in .gitignore, a pattern starts at the root,
 * and an exception can bring back a file of an excluded directory. Pure functions.
 */
import { posix } from 'node:path';
import { RE2JS } from 're2js';
import { ApiError } from '../../api/meta/api-error.ts';

export interface IgnoreRule {
  isException: boolean;
  /** The start of the pattern that has no wildcard. */
  prefix: string;
  matches(path: string): boolean;
}

/** Throws ApiError BadRequest with the line of an invalid pattern. */
export function parseDockerignore(text: string, file: string): IgnoreRule[] {
  return text.split('\n').flatMap((line, index) => {
    if (line.startsWith('#') || line.trim() === '') return [];
    const isException = line.trim().startsWith('!');
    const written = line
      .trim()
      .slice(isException ? 1 : 0)
      .trim();
    try {
      if (written === '') throw new Error('empty');
      const pattern = posix
        .normalize(written)
        .replace(/(?<=.)\/$/, '')
        .replace(/^\/(?=.)/, '');
      return [{ isException, prefix: pattern.split(/[*?[\\]/, 1)[0]!, matches: matcherOf(pattern) }];
    } catch {
      throw new ApiError(
        'BadRequest',
        `${file}:${index + 1}: invalid pattern ${JSON.stringify(line.trim())}`,
      );
    }
  });
}

/** Throws Error if the pattern is malformed. */
export function matcherOf(pattern: string): (path: string) => boolean {
  if (!/[*?[\\]/.test(pattern)) return (path) => path === pattern;
  // Docker compares the end of the path if `**` is the only wildcard, so `**.log` matches `a/b.log`.
  if (/^\*\*[^/*?[\\][^*?[\\]*$/.test(pattern)) return (path) => path.endsWith(pattern.slice(2));
  const parts = pattern.match(/\*\*\/?|\[(?:\\.|[^\]\\])+\]|\\.|./gsu) ?? [];
  const sources = parts.map((part, index) => {
    if (part.startsWith('**')) return index === parts.length - 1 ? '.*' : '(?:.*/)?';
    if (part === '[' || part === '\\') throw new Error('malformed pattern');
    if (part.startsWith('[')) return part;
    return { '*': '[^/]*', '?': '[^/]' }[part] ?? RE2JS.quote(part.replace(/^\\/, ''));
  });
  const expression = RE2JS.compile(sources.join(''), RE2JS.DOTALL);
  return (path) => expression.testExact(path);
}

/** Returns the rules that match a path or one of its parents. `ofParent` is the result for the parent directory. */
export function matchingRules(
  rules: readonly IgnoreRule[],
  path: string,
  ofParent: readonly IgnoreRule[],
): IgnoreRule[] {
  return rules.filter((rule) => ofParent.includes(rule) || rule.matches(path));
}

/** The last rule that matches decides. */
export function isIgnored(matching: readonly IgnoreRule[]): boolean {
  return matching.at(-1)?.isException === false;
}

/** Returns whether an exception could match something in an ignored directory. */
export function mayHaveExceptions(rules: readonly IgnoreRule[], directory: string): boolean {
  const start = `${directory}/`;
  return rules.some(
    ({ isException, prefix }) => isException && (prefix.startsWith(start) || start.startsWith(prefix)),
  );
}
