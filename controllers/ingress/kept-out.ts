/**
 * Whether network policies keep the proxies from the tasks of a backend. What a proxy says to a task of another node comes from the
 * address of its node, which a rule can name only as one. Pure.
 */
import { isolationOf } from '../../api/kinds/networking/policies/isolation.ts';
import { allowedBy } from '../../api/kinds/networking/policies/judge.ts';
import { ownAddresses } from '../../api/kinds/networking/policies/peer-groups.ts';
import type { NetworkPolicy, Task } from '../../api/kinds/resources.ts';
import { hostAddresses } from '../../api/kinds/tasks/task-address.ts';
import { familyOf } from '../../lib/ip-address.ts';
import type { Server } from './routes.ts';

export interface Keepers {
  /** By its name, in the namespace of the backend. */
  task: (name: string) => Task | undefined;
  /** Of this namespace. */
  policies: readonly NetworkPolicy[];
  /** Addresses of the nodes that have one. */
  proxies: readonly string[];
}

/** The policies that do; undefined: none. Tasks of a service are selected alike, so one is looked at. */
export function keptOutBy(
  servers: ReadonlyMap<string, Server>,
  { task: taskOf, policies, proxies }: Keepers,
): string[] | undefined {
  if (policies.length === 0) return undefined;
  const [[name, { address: server, port }] = ['', { address: '', port: 0 }]] = servers;
  const task = taskOf(name);
  if (!task || ownAddresses(task).length === 0) return undefined;
  const isolation = isolationOf(task, 'Ingress', policies);
  if (!isolation) return undefined;
  const isKeptOut = proxies.some(
    (address) =>
      familyOf(address) === familyOf(server) &&
      !hostAddresses(task).includes(address) &&
      !allowedBy(isolation, { address, protocol: 'TCP', port, isIn: () => false }),
  );
  return isKeptOut ? isolation.policies : undefined;
}
