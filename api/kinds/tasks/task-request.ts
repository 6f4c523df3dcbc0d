/**
 * Computes the resources and host ports that a task takes from a node. The scheduler uses the results to
 * place tasks, and the API server uses them to check bindings. This file is separate from task-spec.ts, so
 * that clients can import it without loading the task schema.
 */

import { sumBy } from '../../../lib/sum.ts';
import { addAmounts, type ResourceAmounts, type ResourceList, resourceAmounts } from '../../meta/quantity.ts';
import type { Container, ContainerPort, InitContainer } from './task-container.ts';
import { isHugePages, type ResourcePart, type SizedSpec } from './task-resources.ts';

/** The network mode of a task. If `hostNetwork` is unset, the task uses the node's network. */
export interface NetworkChoice {
  hostNetwork?: boolean;
}
interface PortsSpec extends NetworkChoice {
  containers: Container[];
  initContainers?: InitContainer[];
}

/**
 * The range of dynamic host ports, which are allocated to tasks that request any free port (`hostPort: 0`).
 */
export const dynamicHostPorts = { first: 20_000, count: 10_000 };

const allAddresses: ReadonlySet<string> = new Set(['', '0.0.0.0', '::']);

/**
 * Returns the key under which a host port is recorded as allocated on a node, such as `TCP/8080`. A port that
 * listens on only one address has a key such as `TCP/8080@10.0.0.7`.
 */
export function hostPortKey({ protocol, hostPort, containerPort, hostIP = '' }: ContainerPort): string {
  const port = `${protocol}/${hostPort || containerPort}`;
  return allAddresses.has(hostIP) ? port : `${port}@${hostIP}`;
}

/** Removes the address from a host port key. For example, `TCP/8080@10.0.0.7` becomes `TCP/8080`. */
export function withoutAddress(key: string): string {
  const at = key.indexOf('@');
  return at < 0 ? key : key.slice(0, at);
}

/**
 * Returns whether two host ports conflict. Each is given as a key such as `TCP/8080` or `TCP/8080@10.0.0.7`.
 * Keys with the same protocol and port conflict if their addresses are equal. They also conflict if one key
 * has no address, which means all addresses.
 */
export function hostPortsConflict(left: string, right: string): boolean {
  return left === right || withoutAddress(left) === right || left === withoutAddress(right);
}

/**
 * Returns the port on which the task listens. With host networking, this is `hostPort` if that is set.
 * Otherwise it is `containerPort`.
 */
export function listeningPort(
  { hostPort, containerPort }: ContainerPort,
  { hostNetwork = true }: NetworkChoice,
): number {
  return (hostNetwork && hostPort) || containerPort;
}

/**
 * Returns whether the container port occupies a port on the node. With host networking, every container port
 * does. Otherwise, only a port with an explicit `hostPort` does.
 */
export function isNodePort({ hostPort }: ContainerPort, { hostNetwork = true }: NetworkChoice): boolean {
  return hostNetwork || hostPort !== undefined;
}

/** Returns whether the port requests a dynamic host port, which is allocated when the task is bound. */
export function requestsDynamicPort({ hostPort }: ContainerPort): boolean {
  return hostPort === 0;
}

export function isDynamicHostPort(number: number): boolean {
  return number >= dynamicHostPorts.first && number < dynamicHostPorts.first + dynamicHostPorts.count;
}

/**
 * Adds up the requests or limits of a task's containers. cpu is in millicores, and all other resources are in whole
 * units. As in KEP-753, each total is the larger of two amounts. The first is the sum over all regular containers and
 * sidecars. The second is the highest sum of one init container and the sidecars that start before it.
 */
export function containerTotals(
  { containers, initContainers = [] }: SizedSpec,
  part: ResourcePart,
): ResourceAmounts {
  const sidecars: ResourceAmounts = {};
  const initial: ResourceAmounts = {};
  for (const { resources, restartPolicy } of initContainers) {
    const own = resourceAmounts(resources?.[part]);
    if (restartPolicy === 'Always') addAmounts(sidecars, own);
    for (const name of new Set([...Object.keys(own), ...Object.keys(sidecars)])) {
      const beside = restartPolicy === 'Always' ? 0 : (own[name] ?? 0);
      initial[name] = Math.max(initial[name] ?? 0, (sidecars[name] ?? 0) + beside);
    }
  }
  const totals: ResourceAmounts = { ...sidecars };
  for (const { resources } of containers) addAmounts(totals, resourceAmounts(resources?.[part]));
  for (const [name, amount] of Object.entries(initial)) totals[name] = Math.max(totals[name] ?? 0, amount);
  return totals;
}

/**
 * Returns a task's effective requests, including `pods: 1`, which counts against the node's pod limit. A task-level
 * request replaces the containers' total, and the RuntimeClass's overhead is added. A template has the same result
 * as its tasks, although only they have the task-level defaults.
 */
export function taskRequests(spec: SizedSpec): ResourceAmounts {
  const { resources, overhead } = spec;
  const requests = containerTotals(spec, 'requests');
  if (resources) {
    for (const [name, limit] of Object.entries(resourceAmounts(resources.limits)))
      if (requests[name] === undefined || isHugePages(name)) requests[name] = limit;
    Object.assign(requests, resourceAmounts(resources.requests));
  }
  if (overhead) addAmounts(requests, resourceAmounts(overhead));
  return { ...requests, pods: 1 };
}

/**
 * Returns the limits that a task declares, as quotas count them. A task-level limit replaces the containers' total,
 * in which a container without a limit counts as 0. The RuntimeClass's overhead raises the limits that exist.
 */
export function taskLimits(spec: SizedSpec): ResourceAmounts {
  const limits = { ...containerTotals(spec, 'limits'), ...resourceAmounts(spec.resources?.limits) };
  for (const [name, amount] of Object.entries(resourceAmounts(spec.overhead)))
    if (limits[name]) limits[name] += amount;
  return limits;
}

/**
 * Returns the most of a resource that `containers` can use while they all run. Returns undefined if one of them has no
 * limit, and neither has the task.
 */
export function usageCeiling(
  { containers, resources }: Pick<SizedSpec, 'containers' | 'resources'>,
  name: string,
): number | undefined {
  const own = containers.map((container) => resourceAmounts(container.resources?.limits)[name] || Infinity);
  const ceiling = Math.min(
    sumBy(own, (limit) => limit),
    resourceAmounts(resources?.limits)[name] || Infinity,
  );
  return ceiling > 0 && ceiling < Infinity ? ceiling : undefined;
}

/**
 * Returns the host ports of all the task's containers, except dynamic ports that are not allocated yet.
 * Duplicates are removed, because an init container may use the same port as another container.
 */
export function taskHostPorts({ containers, initContainers = [], hostNetwork = true }: PortsSpec): string[] {
  const all = [...containers, ...initContainers].flatMap(({ ports }) =>
    (ports ?? [])
      .filter((port) => isNodePort(port, { hostNetwork }) && !requestsDynamicPort(port))
      .map(hostPortKey),
  );
  return [...new Set(all)];
}

/**
 * Returns a container's requests, with the limit of each resource that has no request. The scheduler does not allocate
 * `pids`, so it cannot be requested; only the kernel enforces that limit.
 */
export function requestsWithDefaults({
  limits = {},
  requests,
}: Partial<Record<'limits' | 'requests', ResourceList | undefined>>): ResourceList {
  const { pids: _pids, ...schedulable } = limits;
  return { ...schedulable, ...requests };
}
