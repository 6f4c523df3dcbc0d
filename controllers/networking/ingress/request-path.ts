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
 * Returns the URL prefixes at which to deny requests for an Ingress path, shortest first. Gantry denies a
 * path if the Ingress asks for access control that Gantry cannot enforce.
 *
 * The path may be a regular expression or a glob written for another ingress controller, so the prefixes
 * cover everything that it could match. For example, `/api/v[12]` gives `/api/v` and `/api/v/`. The second
 * prefix is needed because the longest prefix wins. Another Ingress's Prefix rule for `/api/v` is stored as
 * `/api/v/`, and would beat the first prefix.
 *
 * Set `isPathPrefix` for pathType Prefix. A plain path such as `/admin` then gives only `/admin/`. The proxy
 * appends a slash to the request path before matching, so this denies `/admin` and `/admin/users`, but not
 * `/administrator`.
 */
export function patternPrefixes(pattern: string, { isPathPrefix }: { isPathPrefix: boolean }): string[] {
  const end = pattern.search(/[$()*+?[\\^{|]/);
  if (end < 0 && isPathPrefix) return [canonicalPath(pattern) ?? []].flat().map(asPrefix);
  // Treat the Ingress path as a regular expression or glob. The caller needs a plain prefix that covers every
  // URL that the path could match, so take the text before the first special character. If that character is
  // a quantifier, it may make the preceding character optional, so drop that one too: `/items?` gives
  // `/item`.
  const literal = end < 0 ? pattern : pattern.slice(0, '*+?{'.includes(pattern.charAt(end)) ? end - 1 : end);
  const prefix = (hasTopLevelAlternative(pattern) ? undefined : canonicalPath(literal)) ?? '/';
  return [...new Set([prefix, asPrefix(prefix)])];
}

/** Returns whether the regular expression has a `|` outside all groups, as `/a(b)|/c` does. */
function hasTopLevelAlternative(pattern: string): boolean {
  // Parentheses are literal after a backslash and in a character class.
  const structure = pattern.replace(/\\.|\[\^?\]?(?:\[:\w+:\]|\\.|[^\]\\])*\]?/g, '');
  let depth = 0;
  for (const character of structure) {
    if (character === '|' && depth <= 0) return true;
    if (character === '(') depth++;
    if (character === ')') depth--;
  }
  return false;
}
