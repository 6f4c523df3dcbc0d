/**
 * Paths of rules, in the one form in which the proxies compare and forward paths (proxy/configuration.ts brings requests
 * into it): no doubled slashes, no dot segments, percent-encoded only what has to be. Pure.
 */

/** What is told apart by some servers and not by others; requests for such paths are refused, or rewritten first. */
const ambiguous = /\/\/|\/\.\.?(?:\/|$)|%2f|%5c|\\/i;
const unreserved = /[\w.~-]/;
const plain = /[\w.~!$&'()*+,;=:@/-]/;

/** Undefined for a path that no request can have. */
export function canonicalPath(path: string): string | undefined {
  const decoded = path.replace(/%([0-9a-f]{2})/gi, (code: string, digits: string) => {
    const character = String.fromCharCode(Number.parseInt(digits, 16));
    return unreserved.test(character) ? character : code.toUpperCase();
  });
  if (!decoded.startsWith('/') || ambiguous.test(decoded)) return undefined;
  const parts = decoded.match(/%[0-9A-F]{2}|./gsu) ?? [];
  try {
    return parts
      .map((part) => (part.length === 3 || plain.test(part) ? part : encodeURIComponent(part)))
      .join('');
  } catch {
    // Half of a character.
    return undefined;
  }
}

/** With the slash that ends a segment: `/shop` is no beginning of `/shopping`. */
export function asPrefix(path: string): string {
  return path.endsWith('/') ? path : `${path}/`;
}

/**
 * String prefixes that cover every request that another controller could match with this path, which may be a regular expression
 * or a glob there; the shortest first. `isPathPrefix`: without special characters, it matches whole segments only.
 */
export function patternPrefixes(pattern: string, { isPathPrefix }: { isPathPrefix: boolean }): string[] {
  const end = pattern.search(/[$()*+?[\\^{|]/);
  if (end < 0 && isPathPrefix) return [canonicalPath(pattern) ?? []].flat().map(asPrefix);
  // A quantifier makes the character before it optional.
  const literal = end < 0 ? pattern : pattern.slice(0, '*+?{'.includes(pattern.charAt(end)) ? end - 1 : end);
  const hasAlternatives = /^[^(]*\|/.test(pattern);
  const prefix = (hasAlternatives ? undefined : canonicalPath(literal)) ?? '/';
  return [...new Set([prefix, asPrefix(prefix)])];
}
