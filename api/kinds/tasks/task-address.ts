/**
 * Where the ports of a task are reached: which address, which number there, and which name. One definition for the
 * endpoints controller, which tells others, and the node agent, which tells the task itself.
 */
import { createHash } from 'node:crypto';
import { type Family, familyOf } from '../../../lib/ip-address.ts';
import { listeningPort } from './task-request.ts';
import type { Task } from './task-schema.ts';
import type { TemplateSpec } from './task-spec.ts';

type Parts = Pick<TemplateSpec, 'containers' | 'initContainers' | 'hostNetwork'>;

/** One, or one of each IP family; none until a node has taken the task on. */
export function taskAddresses({ status }: Pick<Task, 'status'>): readonly string[] {
  return status.addresses ?? (status.hostIP === undefined ? [] : [status.hostIP]);
}

/** That of the family; without one, the first. */
export function taskAddress(task: Pick<Task, 'status'>, family?: Family): string | undefined {
  const addresses = taskAddresses(task);
  return family === undefined ? addresses[0] : addresses.find((address) => familyOf(address) === family);
}

/** Of the node that the task is on. */
export function hostAddresses({ status }: Pick<Task, 'status'>): readonly string[] {
  return status.hostIPs ?? (status.hostIP === undefined ? [] : [status.hostIP]);
}

/**
 * The number behind a `targetPort`: of the container port with that number or name. A number no container
 * speaks of stands for itself; a name no container has leads nowhere.
 */
export function targetPortNumber(
  spec: Parts,
  { targetPort, protocol }: { targetPort: number | string; protocol: string },
): number | undefined {
  const ports = [...spec.containers, ...(spec.initContainers ?? [])].flatMap(
    (container) => container.ports ?? [],
  );
  const found = ports.find(
    (port) => port.protocol === protocol && (port.name === targetPort || port.containerPort === targetPort),
  );
  if (found) return listeningPort(found, spec);
  return typeof targetPort === 'number' ? targetPort : undefined;
}

/** Of a host name. Those of tasks may have more: their end is kept, which tells the tasks of a job apart. */
const maxLength = 63;

export function taskHostName({ metadata: { name }, spec: { hostname, job } }: Task): string {
  if (hostname === undefined && job !== undefined && name.startsWith(`${job}-`))
    return shortened(job, name.slice(job.length));
  return (hostname ?? name).slice(0, maxLength).replace(/[.-]+$/, '');
}

/** Stable over replacements of a task: `web-0.web.default.svc.…` is index 0 of job web. */
export function memberHostName({ hostname, job, index }: Task['spec']): string | undefined {
  return hostname ?? (job === undefined || index === undefined ? undefined : shortened(job, `-${index}`));
}

function shortened(job: string, end: string): string {
  if (job.length + end.length <= maxLength) return job + end;
  const digest = createHash('sha256').update(job).digest('hex').slice(0, 8);
  return `${job.slice(0, maxLength - end.length - digest.length - 1)}-${digest}${end}`;
}
