/**
 * The maximum number of names listed in a message, which keeps it readable with hundreds of pools or nodes.
 */
import { someNames } from '../../lib/name-list.ts';

const namedAtMost = 5;

/** Formats a list of names without duplicates, such as "a, b, c, d, e and 95 more". */
export function formatNameList(names: readonly string[]): string {
  const all = [...new Set(names)];
  return someNames(all, namedAtMost);
}
