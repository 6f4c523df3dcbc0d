/**
 * A Mesos executor runs its tasks inside the executor's own container. These pure functions add the tasks'
 * resources to that container.
 */
import type { Task } from '../../api/kinds/resources.ts';
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import {
  formatAmount,
  type ResourceAmounts,
  type ResourceList,
  resourceAmounts,
} from '../../api/meta/quantity.ts';
import { mapValues } from '../../lib/maps.ts';
import { sumBy } from '../../lib/sum.ts';

type Resources = Container['resources'];

/** The default PID limit of a container that specifies none. */
const defaultPidLimit = 1024;

/**
 * Adds the resources of `tasks` to the first container of `executor`, which is the Task that runs a Mesos
 * executor. Returns the result without modifying `executor`.
 */
export function withTaskResources(executor: Task, tasks: readonly Task[]): Task {
  const [first, ...others] = executor.spec.containers;
  if (!first || tasks.length === 0) return executor;
  const all = tasks.flatMap(({ spec }) => spec.containers.map(({ resources }) => resources));
  const resources = { ...first.resources, ...sumOf(first.resources, all) };
  return { ...executor, spec: { ...executor.spec, containers: [{ ...first, resources }, ...others] } };
}

function sumOf({ requests, limits }: Resources, added: readonly Resources[]): Resources {
  const asked = added.map((each) => resourceAmounts(each.requests));
  // If a task has no limit for a resource, add the task's request to the executor's limit instead. All of the
  // executor's tasks share one container. If nothing were added, this task could push the container over its
  // limit and get the other tasks killed.
  const limited = added.map((each) =>
    resourceAmounts({ pids: defaultPidLimit, ...each.requests, ...each.limits }),
  );
  return {
    ...(requests ? { requests: total(requests, asked) } : {}),
    ...(limits ? { limits: total({ pids: String(defaultPidLimit), ...limits }, limited) } : {}),
  };
}

/**
 * Adds the requests or limits of an executor's tasks to the executor's own. The result has only the resources
 * that the executor itself lists. For example, an executor without a memory limit stays unlimited, even if
 * its tasks have memory limits.
 */
function total(own: ResourceList, added: readonly ResourceAmounts[]): ResourceList {
  return mapValues(resourceAmounts(own), (amount, name) =>
    formatAmount(name, amount + sumBy(added, (each) => each[name])),
  );
}
