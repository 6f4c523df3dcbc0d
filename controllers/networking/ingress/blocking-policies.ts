/**
 * Detects NetworkPolicies that block the ingress proxies from reaching a backend's tasks. When a proxy
 * connects to a task on another node, the source address is that of the proxy's node, not of a pod. Pod
 * selectors cannot match it, so only an ipBlock rule can allow this traffic. Pure functions.
 */
import { isolationOf } from '../../../api/kinds/networking/policies/isolation.ts';
import { ownAddresses } from '../../../api/kinds/networking/policies/peer-groups.ts';
import { allowedBy } from '../../../api/kinds/networking/policies/rule-match.ts';
import type { NetworkPolicy, Task } from '../../../api/kinds/resources.ts';
import { hostAddresses } from '../../../api/kinds/tasks/task-address.ts';
import { familyOf } from '../../../lib/ip-address.ts';
import type { Server } from './routes.ts';

export interface PolicyCheckInput {
  /** Looks up a task by name, in the namespace of the Service that the Ingress routes to. */
  task: (name: string) => Task | undefined;
  /** The NetworkPolicies in the backend's namespace. */
  policies: readonly NetworkPolicy[];
  /** The addresses of the nodes that run an ingress proxy. */
  proxies: readonly string[];
}

/**
 * Returns the names of the NetworkPolicies that prevent the ingress proxies from reaching a Service's tasks.
 * Returns undefined if the proxies are not blocked. Checks only one task, because a policy treats all tasks
 * of a Service in the same way.
 */
export function blockingPolicies(
  servers: ReadonlyMap<string, Server>,
  { task: taskOf, policies, proxies }: PolicyCheckInput,
): string[] | undefined {
  if (policies.length === 0) return undefined;
  const [[name, { address: server, port }] = ['', { address: '', port: 0 }]] = servers;
  const task = taskOf(name);
  if (!task || ownAddresses(task).length === 0) return undefined;
  const isolation = isolationOf(task, 'Ingress', policies);
  if (!isolation) return undefined;
  const isBlocked = proxies.some(
    (address) =>
      familyOf(address) === familyOf(server) &&
      !hostAddresses(task).includes(address) &&
      !allowedBy(isolation, { address, protocol: 'TCP', port, isIn: () => false }),
  );
  return isBlocked ? isolation.policies : undefined;
}
