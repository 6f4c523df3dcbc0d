/**
 * `gantry patch` without --type merges the items of a list by key, while earlier releases replaced the list. Finds the lists for
 * which this makes a difference, so that scripts written for those releases do not change their meaning unnoticed. Pure.
 */
import { isDeepStrictEqual } from 'node:util';

/** Paths of the lists in `patch` that differ between the results of a strategic merge patch and of a JSON merge patch. */
export function differingLists(patch: unknown, results: readonly [unknown, unknown], path = ''): string[] {
  if (Array.isArray(patch)) return isDeepStrictEqual(...results) ? [] : [path];
  if (typeof patch !== 'object' || patch === null) return [];
  return Object.entries(patch).flatMap(([name, value]) => {
    const fieldOf = (result: unknown): unknown => (result as Record<string, unknown> | undefined)?.[name];
    return differingLists(value, [fieldOf(results[0]), fieldOf(results[1])], path ? `${path}.${name}` : name);
  });
}
