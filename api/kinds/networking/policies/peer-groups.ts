/**
 * A peer group is the set of pods that a network policy rule selects by label. Identical selectors have the
 * same group ID.
 *
 * Node agents cannot compute the groups themselves, because they may not read the labels of tasks on other
 * nodes. A controller (controllers/networking/network-policy) therefore publishes each group's addresses in
 * EndpointSlices. All node agents watch those EndpointSlices.
 */
import { sha256Hex } from '../../../../lib/sha256.ts';
import {
  formatLabelSelector,
  type LabelSelector,
  type Labels,
  matchesLabels,
  requirementsOf,
} from '../../../meta/label-selector.ts';
import { hostAddresses } from '../../tasks/task-address.ts';
import { isTerminal } from '../../tasks/task-phase.ts';
import type { Task } from '../../tasks/task-schema.ts';
import type { PolicyPeer, Protocol } from './network-policy.ts';

/**
 * Label on EndpointSlice, set by the network policy controller. The ID of the peer group whose addresses the slice
 * lists. A peer group is the set of pods that a selector in a NetworkPolicy rule matches.
 *
 * These EndpointSlices are in the system namespace, so that ordinary users cannot write them.
 */
export const peersLabel = 'gantry.dev/network-peers';

export interface PeerGroup {
  id: string;
  /**
   * The only namespace in which pods are selected. If unset, pods are selected in the namespaces that match
   * `namespaceSelector`.
   */
  namespace?: string;
  namespaceSelector?: LabelSelector;
  podSelector: LabelSelector;
  /**
   * If set, this group of NetworkPolicy peers includes only pods that declare this named port. Only traffic
   * to that port matches the group.
   */
  port?: NamedPort;
}

export interface NamedPort {
  name: string;
  protocol: Protocol;
}

/**
 * Builds the peer group for one `from` or `to` entry of a NetworkPolicy rule. A peer group is the set of pods
 * that the entry selects by label. `namespace` is the policy's namespace.
 */
export function peerGroup(
  { podSelector = {}, namespaceSelector }: PolicyPeer,
  namespace: string,
  port?: NamedPort,
): PeerGroup {
  const place = namespaceSelector ? { namespaceSelector } : { namespace };
  const identity = [
    namespaceSelector ? formatLabelSelector(namespaceSelector) : { namespace },
    formatLabelSelector(podSelector),
    ...(port ? [port.name, port.protocol] : []),
  ];
  const id = sha256Hex(JSON.stringify(identity), 16);
  return { id, ...place, podSelector, ...(port ? { port } : {}) };
}

/**
 * Returns the task's own IP addresses, one per family. Empty if the task uses the node's network, has
 * terminated or has no address yet.
 */
export function ownAddresses({ spec, status }: Pick<Task, 'spec' | 'status'>): string[] {
  const { hostNetwork = true, offline = false } = spec;
  if (hostNetwork || offline || isTerminal(status.phase)) return [];
  // Until a task's network is set up, the node agent reports the node's addresses as the task's. Ignore them,
  // because a network policy that allowed them would allow everything on that node.
  const ofNode = hostAddresses({ status });
  return (status.addresses ?? []).filter((address) => !ofNode.includes(address));
}

/**
 * Returns the elements that a task adds to the nftables set of a peer group (the pods that a policy rule
 * selects). An element is an address, or an address and port (`10.64.0.5 . 8080`) if the group has a named
 * port. Returns an empty list if the task is not in the group.
 */
export function elementsOf(group: PeerGroup, task: Task, namespaceLabels: Labels): string[] {
  const { namespace, namespaceSelector = {}, podSelector, port } = group;
  const isThere =
    namespace === undefined
      ? matchesLabels(requirementsOf(namespaceSelector), namespaceLabels)
      : namespace === task.metadata.namespace;
  if (!isThere || !matchesLabels(requirementsOf(podSelector), task.metadata.labels)) return [];
  const addresses = ownAddresses(task);
  if (!port) return addresses;
  const number = namedPort(task, port);
  return number === undefined ? [] : addresses.map((address) => `${address} . ${number}`);
}

export function namedPort({ spec }: Pick<Task, 'spec'>, { name, protocol }: NamedPort): number | undefined {
  return [...spec.containers, ...(spec.initContainers ?? [])]
    .flatMap(({ ports = [] }) => ports)
    .find((port) => port.name === name && port.protocol === protocol)?.containerPort;
}
