/** Implements `--sort-by`, which orders rows or objects by the value at a JSONPath. */
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { evaluate, order } from './jsonpath.ts';
import { parsePath } from './jsonpath-parser.ts';

/**
 * Sorts rows by the field at the JSONPath `sortBy`. The sort is stable, and objects that lack the field come
 * first. Throws UsageError if the path is invalid or no object has the field.
 */
export function sortRows<T extends { object: KubeObject }>(rows: readonly T[], sortBy: string): T[] {
  const path = parsePath(sortBy);
  const keyed = rows.map((row) => ({ row, value: evaluate(path, row.object)[0] }));
  if (rows.length > 0 && keyed.every(({ value }) => value === undefined))
    throw new UsageError(`--sort-by: no object has the field ${JSON.stringify(sortBy)}`);
  return keyed.sort((left, right) => order(left.value, right.value) || 0).map(({ row }) => row);
}
