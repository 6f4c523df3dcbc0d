/**
 * Normalizes the paths of routing rules to the form in which the proxies match and forward requests: no
 * repeated slashes, no dot segments and minimal percent-encoding. The proxy normalizes requests in the same
 * way (see proxy/frontends.ts). Pure functions.
 */

/**
 * Matches the parts of a URL path that different web servers interpret differently, such as `//`, `/../` and
 * `%2F`. The proxy rejects or rewrites requests that contain them.
 */
const ambiguous = /\/\/|\/\.\.?(?:\/|$)|%2f|%5c|\\/i;
const unreserved = /[\w.~-]/;
const plain = /[\w.~!$&'()*+,;=:@/-]/;

/**
 * Normalizes the URL path of a routing rule. The proxy normalizes request paths in the same way. Returns
 * undefined for a path that no normalized request could match, such as `/a/../b`.
 */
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
    // The path contains a lone UTF-16 surrogate, which cannot be encoded.
    return undefined;
  }
}

/** Appends a slash, so that prefixes match whole segments: `/shop` must not match `/shopping`. */
export function asPrefix(path: string): string {
  return path.endsWith('/') ? path : `${path}/`;
}

/**
 * Returns the literal prefixes of an Ingress path, shortest first. For example, `/api/v[12]` yields `/api/v`
 * and `/api/v/`. Every request that could match the path starts with one of the prefixes. This holds even if
 * the path is read as a regular expression or a glob, as other ingress controllers may do.
 *
 * If `isPathPrefix` is set, a path without special characters matches only whole path segments.
 */
export function patternPrefixes(pattern: string, { isPathPrefix }: { isPathPrefix: boolean }): string[] {
  const end = pattern.search(/[$()*+?[\\^{|]/);
  if (end < 0 && isPathPrefix) return [canonicalPath(pattern) ?? []].flat().map(asPrefix);
  // Take the literal text before the first special character of the pattern. If that character is a
  // quantifier such as `*`, also drop the preceding character, because the quantifier can make it optional.
  const literal = end < 0 ? pattern : pattern.slice(0, '*+?{'.includes(pattern.charAt(end)) ? end - 1 : end);
  const hasAlternatives = /^[^(]*\|/.test(pattern);
  const prefix = (hasAlternatives ? undefined : canonicalPath(literal)) ?? '/';
  return [...new Set([prefix, asPrefix(prefix)])];
}
