/**
 * Matches registry hosts against the wildcard patterns that image pull secrets may contain, such as
 * `*.example.com` and `registry?.example.com:5000`. Pure functions.
 */

/** The maximum length of a host name or host pattern. A longer one never matches. */
const maxLength = 256;

/**
 * Reports whether a host matches a pattern. A wildcard matches within one DNS label, never a dot or the colon
 * before a port. No pattern causes exponential backtracking.
 */
export function matchesHost(pattern: string, host: string): boolean {
  if (pattern.length > maxLength || host.length > maxLength) return false;
  const [wanted, given] = [pattern, host].map((text) => text.toLowerCase().split(/([.:])/)) as [
    string[],
    string[],
  ];
  return wanted.length === given.length && wanted.every((label, index) => matches(label, given[index] ?? ''));
}

/**
 * Matches one DNS label against a glob pattern. On a mismatch, backtracks only to the most recent `*`.
 * Backtracking to an earlier `*` could never produce a match.
 */
function matches(pattern: string, text: string): boolean {
  let [at, star, resume] = [0, -1, 0];
  for (let position = 0; position < text.length;) {
    const wanted = pattern[at];
    if (wanted === '*') [star, resume, at] = [at, position, at + 1];
    else if (wanted === '?' || wanted === text[position]) [at, position] = [at + 1, position + 1];
    else if (star >= 0) [at, position] = [star + 1, ++resume];
    else return false;
  }
  return /^\**$/.test(pattern.slice(at));
}
