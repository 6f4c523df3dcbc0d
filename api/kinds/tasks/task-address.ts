/**
 * Computes the addresses and hostname at which a task is reachable. Shared by the endpoints
 * controller, which publishes them to clients, and the node agent, which passes them to the task itself.
 */
import { type Family, familyOf } from '../../../lib/ip-address.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import type { Task } from './task-schema.ts';

/**
 * Returns the task's IP addresses, at most one per IP family. The list is empty until a node has accepted the
 * task and, if the task has its own network, created it.
 */
export function taskAddresses({ status }: Pick<Task, 'status'>): readonly string[] {
  return status.addresses ?? (status.hostIP === undefined ? [] : [status.hostIP]);
}

/** Returns the task's address in the given IP family, or its first address if no family is given. */
export function taskAddress(task: Pick<Task, 'status'>, family?: Family): string | undefined {
  const addresses = taskAddresses(task);
  return family === undefined ? addresses[0] : addresses.find((address) => familyOf(address) === family);
}

/** Returns the IP addresses of the task's node. */
export function hostAddresses({ status }: Pick<Task, 'status'>): readonly string[] {
  return status.hostIPs ?? (status.hostIP === undefined ? [] : [status.hostIP]);
}

/**
 * The maximum length of a hostname. If the name of a job's task is longer, the hostname drops characters from
 * the middle of the name. The end is kept, because it distinguishes the task from the job's other tasks.
 */
const maxLength = 63;

export function taskHostName({ metadata: { name }, spec: { hostname, job } }: Task): string {
  if (hostname === undefined && job !== undefined && name.startsWith(`${job}-`))
    return shortened(job, name.slice(job.length));
  return (hostname ?? name).slice(0, maxLength).replace(/[.-]+$/, '');
}

/**
 * Returns a hostname that stays the same when the task is replaced. For example, the task with index 0 in the
 * job `web` has the hostname `web-0`, as in the DNS name `web-0.web.default.svc.…`.
 */
export function memberHostName({ hostname, job, index }: Task['spec']): string | undefined {
  return hostname ?? (job === undefined || index === undefined ? undefined : shortened(job, `-${index}`));
}

function shortened(job: string, end: string): string {
  if (job.length + end.length <= maxLength) return job + end;
  const digest = sha256Hex(job, 8);
  return `${job.slice(0, maxLength - end.length - digest.length - 1)}-${digest}${end}`;
}
