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
 * Returns the path prefixes to block so that no request reaches the given Ingress path, shortest first. The
 * path may be meant as a regular expression or a glob, which other ingress controllers support. The prefixes
 * cover those meanings too. For example, `/api/v[12]` blocks everything that starts with `/api/v`.
 *
 * The result also has the prefix with a trailing slash, `/api/v/`. Ordinary Prefix rules are stored in that
 * form, and the longest prefix wins, so a rule for `/api/v` would otherwise bypass the block.
 *
 * Set `isPathPrefix` for pathType Prefix. A plain path such as `/admin` then yields only `/admin/`, which
 * leaves `/administrator` reachable.
 */
export function patternPrefixes(pattern: string, { isPathPrefix }: { isPathPrefix: boolean }): string[] {
  const end = pattern.search(/[$()*+?[\\^{|]/);
  if (end < 0 && isPathPrefix) return [canonicalPath(pattern) ?? []].flat().map(asPrefix);
  // To block every request that the pattern could match, find the text that all of them start with. That is
  // the text before the first special character. A quantifier can make the character before it optional, so
  // drop that character too: `/items?` gives `/item`.
  const literal = end < 0 ? pattern : pattern.slice(0, '*+?{'.includes(pattern.charAt(end)) ? end - 1 : end);
  const hasAlternatives = /^[^(]*\|/.test(pattern);
  const prefix = (hasAlternatives ? undefined : canonicalPath(literal)) ?? '/';
  return [...new Set([prefix, asPrefix(prefix)])];
}
