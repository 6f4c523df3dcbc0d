/** Adds up numbers. */

export function sum(numbers: readonly number[]): number {
  return sumBy(numbers, (number) => number);
}

/** Adds up one number for each item. An undefined number counts as zero. */
export function sumBy<T>(items: readonly T[], numberOf: (item: T) => number | undefined): number {
  return items.reduce((total, item) => total + (numberOf(item) ?? 0), 0);
}
