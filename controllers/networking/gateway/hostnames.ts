/**
 * Matches the hostnames of listeners and routes: `a.example` (exact), `*.example` (any subdomain) and the
 * empty string (any host). Pure functions.
 */

/** Returns whether `pattern` matches every name that `host` matches. */
export function covers(pattern: string, host: string): boolean {
  if (pattern === '' || pattern === host) return true;
  return pattern.startsWith('*.') && host !== '' && host.replace(/^\*/, '').endsWith(pattern.slice(1));
}

/**
 * Returns the intersection of a listener's hostname and a route's hostnames. It is empty if they do not
 * overlap.
 */
export function commonHosts(listener: string, route: readonly string[] = []): string[] {
  const wanted = route.length > 0 ? route : [''];
  return [
    ...new Set(
      wanted.flatMap((host) => (covers(listener, host) ? [host] : covers(host, listener) ? [listener] : [])),
    ),
  ];
}

export function overlap(left: string, right: string): boolean {
  return covers(left, right) || covers(right, left);
}

/** Returns every pattern that covers `host`: the host itself, the wildcards above it and the empty string. */
export function patternsOver(host: string): string[] {
  const wildcards = [...host.matchAll(/\./g)].map(({ index }) => `*${host.slice(index)}`);
  return [...new Set([host, ...wildcards, ''])];
}

/**
 * Returns the candidate whose hostname pattern is the most specific match for the host. An exact name beats a
 * wildcard, and a longer wildcard beats a shorter one.
 */
export function mostSpecific<T>(
  candidates: readonly T[],
  patternOf: (candidate: T) => string,
  host: string,
): T | undefined {
  const rankOf = (pattern: string): number =>
    pattern === '' || pattern.startsWith('*') ? pattern.length : 1_000;
  return candidates
    .filter((candidate) => covers(patternOf(candidate), host))
    .sort((left, right) => rankOf(patternOf(right)) - rankOf(patternOf(left)))[0];
}
