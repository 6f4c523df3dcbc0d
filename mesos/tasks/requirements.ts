/** Converts Mesos resources to container requests and limits. The memory limit defaults to the request. */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { formatAmounts } from '../../api/meta/quantity.ts';
import { amountsOf } from '../../client/mesos/amounts.ts';
import type { Resource, TaskInfo } from '../../client/mesos/messages.ts';
import { LaunchError } from './launch.ts';

type Requirements = Container['resources'];

const known = ['cpu', 'memory', 'ephemeral-storage'];

export function requirementsOf({ resources = [], limits = {} }: TaskInfo): Requirements {
  const requests = amountsOf(resources.filter((resource) => !isPersistent(resource)));
  const foreign = Object.keys(requests).find((name) => !known.includes(name) && !name.includes('/'));
  if (foreign !== undefined)
    throw new LaunchError(
      `resources: unknown resource ${foreign}; extended resources need a domain prefix, such as example.com/fpga`,
    );
  const memory = limitOf(limits, 'mem', requests['memory']);
  const cpu = limitOf(limits, 'cpus', undefined);
  const most = {
    ...(cpu === undefined ? {} : { cpu }),
    ...(memory === undefined ? {} : { memory }),
  };
  return {
    requests: formatAmounts(requests),
    ...(Object.keys(most).length > 0 ? { limits: formatAmounts(most) } : {}),
  };
}

/**
 * Returns whether the Mesos resource is a persistent volume. Such a volume already exists, so its size does
 * not count toward the disk space of the task's sandbox.
 */
export function isPersistent({ disk }: Resource): boolean {
  return disk?.persistence !== undefined;
}

/**
 * Returns the limit for a resource, or undefined if it is unlimited. Mesos JSON encodes unlimited as the
 * string "Infinity".
 */
function limitOf(
  limits: NonNullable<TaskInfo['limits']>,
  name: string,
  request: number | undefined,
): number | undefined {
  const value = limits[name]?.value;
  if (value === undefined) return request || undefined;
  return Number.isFinite(value)
    ? Object.values(amountsOf([{ name, type: 'SCALAR', scalar: { value: Number(value) } }]))[0]
    : undefined;
}
