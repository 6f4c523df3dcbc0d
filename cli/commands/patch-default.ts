/**
 * Without --type, `gantry patch` merges list items by key. Earlier releases replaced the whole list instead.
 * This module finds the lists for which the two behaviors give different results. The command then prints a
 * warning, so that scripts written for earlier releases do not silently change behavior. Has no side effects.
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
