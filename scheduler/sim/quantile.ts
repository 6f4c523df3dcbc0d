/** Returns the given quantile (0 to 1) of a sorted list, or 0 if the list is empty. */
export function quantile(sorted: readonly number[], part: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(part * sorted.length))] ?? 0;
}
