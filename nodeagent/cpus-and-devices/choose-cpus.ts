/** Decides which exclusive CPUs a container gets. Pure functions. */

/**
 * Chooses `count` logical CPUs from `free`. Returns undefined if too few are free. Prefers to take all
 * logical CPUs of a physical core, so that few tasks share a core. `coreOf` returns the physical core of a
 * logical CPU.
 */
export function chooseCpus(
  free: readonly number[],
  count: number,
  coreOf: (cpu: number) => string,
): number[] | undefined {
  if (free.length < count) return undefined;
  const cores = Map.groupBy(free, coreOf);
  const chosen: number[] = [];
  for (const threads of [...cores.values()].sort((left, right) => right.length - left.length))
    if (chosen.length + threads.length <= count) chosen.push(...threads);
  const rest = free.filter((cpu) => !chosen.includes(cpu));
  return [...chosen, ...rest.slice(0, count - chosen.length)].sort((left, right) => left - right);
}
