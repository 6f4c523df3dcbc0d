/**
 * Normalizes the paths of routing rules to the form in which the proxies match and forward requests: no
 * repeated slashes, no dot segments and minimal percent-encoding. The proxy normalizes requests in the same
 * way (see proxy/frontends.ts). Pure functions.
 */

/**
 * Matches path sequences that servers interpret inconsistently. The proxy rejects or rewrites requests that
 * contain them.
 */
const ambiguous = /\/\/|\/\.\.?(?:\/|$)|%2f|%5c|\\/i;
const unreserved = /[\w.~-]/;
const plain = /[\w.~!$&'()*+,;=:@/-]/;

/**
 * Returns the normalized form of a URL path. Returns undefined if the path could never match a request,
 * because no request has such a path after normalization.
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
 * Returns a list of prefixes for an Ingress path, shortest first. Every request that could match the Ingress
 * path starts with one of these prefixes. This is true even if the path is interpreted as a regular
 * expression or a glob, as other ingress controllers may do. If `isPathPrefix` is set, a path without special
 * characters matches only whole path segments.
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
