/**
 * `gantry patch` without --type merges list items by key, whereas earlier releases replaced the whole list.
 * This module finds the lists where the results differ, so that scripts written for those releases get a
 * warning instead of silently changing behavior. Has no side effects.
 */
import { isDeepStrictEqual } from 'node:util';

/**
 * Returns the paths of the lists in `patch` for which a strategic merge patch and a JSON merge patch give
 * different results.
 */
export function differingLists(patch: unknown, results: readonly [unknown, unknown], path = ''): string[] {
  if (Array.isArray(patch)) return isDeepStrictEqual(...results) ? [] : [path];
  if (typeof patch !== 'object' || patch === null) return [];
  return Object.entries(patch).flatMap(([name, value]) => {
    const fieldOf = (result: unknown): unknown => (result as Record<string, unknown> | undefined)?.[name];
    return differingLists(value, [fieldOf(results[0]), fieldOf(results[1])], path ? `${path}.${name}` : name);
  });
}
