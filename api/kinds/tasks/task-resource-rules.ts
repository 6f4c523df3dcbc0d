/** The rules for task-level resources. Pods, Tasks and all templates share them, with Kubernetes' messages. */
import type { Cause } from '../../meta/api-error.ts';
import { parseQuantity } from '../../meta/quantity.ts';
import { type Messages, rules } from '../field-rules.ts';
import { validateResources } from './task-container.ts';
import {
  containerQuantities,
  defaultTaskResources,
  isHugePages,
  isTaskLevelResource,
  type SizedSpec,
} from './task-resources.ts';

const exceeds = (amount: string, bound: string): boolean =>
  parseQuantity(amount).nano > parseQuantity(bound).nano;

/** Checks the names in `spec.resources`, and that the containers fit into its amounts. */
export function taskLevelRule(spec: SizedSpec): Messages {
  if (!spec.resources) return {};
  const { requests = {}, limits = {} } = spec.resources;
  const messages: Messages = {};
  for (const [part, amounts] of [['requests', requests] as const, ['limits', limits] as const]) {
    const totals = containerQuantities(spec, part);
    for (const [name, amount] of Object.entries(amounts)) {
      // The containers' limits of cpu and memory may add up to more than the task's.
      const total = part === 'requests' || isHugePages(name) ? totals[name] : undefined;
      messages[`resources.${part}[${name}]`] = isTaskLevelResource(name)
        ? total !== undefined &&
          exceeds(total, amount) &&
          `Invalid value: "${amount}": must be greater than or equal to aggregate container ${part} of ${total}`
        : `Unsupported value: ${JSON.stringify(name)}: supported values: "cpu", "hugepages-", "memory"`;
    }
  }
  for (const [index, { resources }] of spec.containers.entries())
    for (const [name, limit] of Object.entries(resources.limits ?? {}))
      if (Object.hasOwn(limits, name) && exceeds(limit, limits[name]!))
        messages[`resources.containers[${index}][${name}].limits`] =
          `Invalid value: "${limit}": must be less than or equal to pod limits of ${limits[name]}`;
  return messages;
}

const taskLevelCauses = rules<SizedSpec>(taskLevelRule);

/** Validates the task-level resources of a task, or those that a template's tasks will have after defaulting. */
export function validateTaskResources(spec: SizedSpec, path: string): Cause[] {
  if (!spec.resources) return [];
  const causes = taskLevelCauses(spec, path);
  if (causes.length > 0) return causes;
  const defaulted = { ...spec, resources: { ...spec.resources } };
  defaultTaskResources(defaulted);
  return validateResources(defaulted, `${path}.resources`);
}
