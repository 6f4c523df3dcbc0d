/**
 * Helpers for field paths in the form that is shown to users, such as
 * `spec.template.spec.containers[0].image` or `metadata.labels[app.kubernetes.io/name]`.
 */

const plainName = /^[A-Za-z_$][\w$-]*$/;

/** Turns a JSON pointer (`/spec/containers/0/image`) into a field path. */
export function fieldPath(pointer: string): string {
  let path = '';
  for (const raw of pointer.split('/').slice(1)) {
    const segment = raw.replaceAll('~1', '/').replaceAll('~0', '~');
    if (/^\d+$/.test(segment) || !plainName.test(segment)) path += `[${segment}]`;
    else path += path === '' ? segment : `.${segment}`;
  }
  return path;
}

/**
 * Returns the value at a path such as `.status.conditions[0].type`, or undefined if there is none. The path
 * may contain `[index]` and `[key]` parts.
 */
export function valueAt(object: unknown, path: string): unknown {
  let value: unknown = object;
  for (const [, inBrackets, plain] of path.matchAll(/\[([^\]]*)\]|([^.[\]]+)/g)) {
    const part = inBrackets ?? plain ?? '';
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, part)) return undefined;
    value = (value as Record<string, unknown>)[part];
  }
  return value;
}

/**
 * The maximum length of a word for which `didYouMean` suggests a correction. Longer words are unlikely to be
 * typos, and they are more expensive to compare.
 */
const maxWordLength = 64;
/** The most candidates that `didYouMean` compares, because they can be the names of all objects in a namespace. */
const maxCompared = 1000;

/** Formats a result of `didYouMean` for the end of a message. Returns an empty string if there is none. */
export function suggestionText(guess: string | undefined): string {
  return guess === undefined ? '' : ` (did you mean ${JSON.stringify(guess)}?)`;
}

/**
 * Returns the candidate most similar to `word`, for "did you mean" hints. Returns undefined if no candidate
 * is within an edit distance of a third of the word's length.
 */
export function didYouMean(word: string, candidates: Iterable<string>): string | undefined {
  if (word.length > maxWordLength) return undefined;
  let best: string | undefined;
  let compared = 0;
  let bestDistance = Math.max(1, Math.floor(word.length / 3)) + 1;
  for (const candidate of candidates) {
    if (candidate.toLowerCase() === word.toLowerCase()) return candidate;
    if (Math.abs(candidate.length - word.length) >= bestDistance) continue;
    if (++compared > maxCompared) break;
    const distance = editDistance(word, candidate);
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance];
  }
  return best;
}

/**
 * Returns the edit distance between two strings, counting a swap of adjacent letters as one edit (optimal
 * string alignment).
 */
function editDistance(left: string, right: string): number {
  let beforePrevious: number[] = [];
  let previous = Array.from({ length: right.length + 1 }, (_, column) => column);
  for (let row = 1; row <= left.length; row++) {
    const current = [row];
    for (let column = 1; column <= right.length; column++) {
      const substitution = (previous[column - 1] ?? 0) + (left[row - 1] === right[column - 1] ? 0 : 1);
      const swapped = left[row - 1] === right[column - 2] && left[row - 2] === right[column - 1];
      const swap = swapped ? (beforePrevious[column - 2] ?? 0) + 1 : Number.POSITIVE_INFINITY;
      current.push(Math.min(substitution, swap, (previous[column] ?? 0) + 1, (current[column - 1] ?? 0) + 1));
    }
    [beforePrevious, previous] = [previous, current];
  }
  return previous[right.length] ?? 0;
}
