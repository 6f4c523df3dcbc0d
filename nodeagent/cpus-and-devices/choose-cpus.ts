/** Decides which containers get exclusive CPUs, and which CPUs they get. Pure functions. */
import type { TaskSpec } from '../../api/kinds/tasks/task.ts';
import { qosClass } from '../../api/kinds/tasks/task-qos.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { resourceAmounts } from '../../api/meta/quantity.ts';

/**
 * Returns the number of exclusive CPUs for a container, or 0 if it uses the shared pool. As in the kubelet,
 * the task must be Guaranteed and the CPU limit a whole number. Tasks that run on overcommitted capacity get
 * no exclusive CPUs.
 */
export function exclusiveCpuCount(
  task: Pick<TaskSpec, 'containers' | 'initContainers' | 'lent'>,
  container: Container,
): number {
  if (task.lent) return 0;
  const milli = resourceAmounts(container.resources.limits)['cpu'] ?? 0;
  return milli > 0 && milli % 1000 === 0 && qosClass(task) === 'Guaranteed' ? milli / 1000 : 0;
}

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
  const cores = new Map<string, number[]>();
  for (const cpu of free) cores.set(coreOf(cpu), [...(cores.get(coreOf(cpu)) ?? []), cpu]);
  const chosen: number[] = [];
  for (const threads of [...cores.values()].sort((left, right) => right.length - left.length))
    if (chosen.length + threads.length <= count) chosen.push(...threads);
  const rest = free.filter((cpu) => !chosen.includes(cpu));
  return [...chosen, ...rest.slice(0, count - chosen.length)].sort((left, right) => left - right);
}
