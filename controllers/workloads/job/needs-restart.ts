/** Decides whether a task must restart to use new resources, although the API would resize it. Pure functions. */

import { resourceFieldRefs } from '../../../api/kinds/tasks/resource-field-refs.ts';
import type { Container } from '../../../api/kinds/tasks/task-container.ts';
import { exclusiveCpuCount } from '../../../api/kinds/tasks/task-qos.ts';
import type { TaskSpec } from '../../../api/kinds/tasks/task-schema.ts';
import { resourceAmounts } from '../../../api/meta/quantity.ts';

export function needsRestart(spec: TaskSpec, resized: TaskSpec): boolean {
  // A sandbox may fix its number of CPUs and its memory size when it starts.
  if (spec.runtimeClassName) return true;
  // A program usually reads the downward API only once.
  if (resourceFieldRefs(spec).length > 0) return true;
  const wanted = containersOf(resized);
  return containersOf(spec).some((container, at) => {
    const next = wanted[at] ?? container;
    return (
      // With this policy, the agent would restart the container without regard to the update's maxUnavailable.
      container.resizePolicy?.some(({ restartPolicy }) => restartPolicy === 'RestartContainer') ||
      // A process that has sized its heap for the old limit would be killed once the heap fills.
      memoryLimitOf(next) < memoryLimitOf(container) ||
      // The agent assigns exclusive CPUs only when it starts a container.
      exclusiveCpuCount(resized, next) !== exclusiveCpuCount(spec, container)
    );
  });
}

function containersOf({ containers, initContainers = [] }: TaskSpec): Container[] {
  return [...containers, ...initContainers];
}

function memoryLimitOf({ resources }: Container): number {
  return resourceAmounts(resources.limits)['memory'] || Number.POSITIVE_INFINITY;
}
