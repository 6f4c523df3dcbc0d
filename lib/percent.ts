/** Resolves an integer or a percentage, such as `2` or `"25%"`, to a count out of `whole`. */

export function resolveCount(value: number | string, whole: number, round: 'up' | 'down'): number {
  if (typeof value === 'number') return value;
  const exact = (Number.parseInt(value, 10) * whole) / 100;
  return round === 'up' ? Math.ceil(exact) : Math.floor(exact);
}
