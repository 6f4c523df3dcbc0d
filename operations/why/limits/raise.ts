/** Builds the commands that give a container more of a resource. Pure functions. */

import type { Task } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-container.ts';
import { effectiveLimit } from '../../../api/kinds/tasks/task-resources.ts';
import { formatAmount, resourceAmounts } from '../../../api/meta/quantity.ts';
import { sharedAmountRemedy, templateRemedies } from '../causes/remedies.ts';
import type { Remedy } from '../diagnosis.ts';
import { bytesText, type Observation } from './reading.ts';

interface Raise {
  container: string;
  resource: string;
  /** What people call the resource, if not by its name. */
  title?: string;
  part?: 'limit' | 'request';
  /** The new amount is at least this, and at least twice what the spec has. */
  atLeast?: number;
}

/** Returns the amount that applies to a container, in millicores or whole units. It may be the whole task's. */
export function specified({ task }: Pick<Observation, 'task'>, raise: Raise): number | undefined {
  const { container, resource, part = 'limit' } = raise;
  const { resources } = isShared(task, raise) ? task.spec : (containerIn(task, container) ?? {});
  return resourceAmounts(resources?.[`${part}s`])[resource];
}

export function isShared(task: Task, { container, resource, part = 'limit' }: Raise): boolean {
  return part === 'limit'
    ? effectiveLimit(task.spec, containerIn(task, container), resource)?.isShared === true
    : task.spec.resources?.requests?.[resource] !== undefined;
}

function containerIn({ spec }: Task, container: string): Container | undefined {
  return [...spec.containers, ...(spec.initContainers ?? [])].find(({ name }) => name === container);
}

export function raised(observation: Pick<Observation, 'task' | 'graph'>, raise: Raise): Remedy | undefined {
  const { task, graph } = observation;
  const { container, resource, title = resource, part = 'limit', atLeast = 0 } = raise;
  const amount = Math.max(atLeast, 2 * (specified(observation, raise) ?? 0));
  const text = resource === 'memory' ? bytesText(amount) : formatAmount(resource, amount);
  // The API server refuses a request above the limit, and a container's limit above the task's.
  const taskLimit = resourceAmounts(task.spec.resources?.limits)[resource] || amount;
  if (isShared(task, raise))
    return part === 'limit' || amount <= taskLimit
      ? sharedAmountRemedy(task, graph, { part: `${part}s`, resource, amount: text })
      : undefined;
  const ceiling = part === 'request' ? specified(observation, { container, resource }) : taskLimit;
  if (amount > (ceiling ?? amount) || !task.spec.containers.some(({ name }) => name === container))
    return undefined;
  const flags = ['-c', container, `--${part}s`, `${resource}=${text}`];
  const [remedies, description] = [templateRemedies(task, graph), `Raise the ${title} ${part} to ${text}`];
  const byParameter = resource === 'memory' ? remedies?.setParameter(description, resource, text) : undefined;
  return byParameter ?? remedies?.run(description, 'set resources', ...flags);
}
