/**
 * The pods that a rule of a network policy names by labels, as a group that has the same id wherever it is named. A controller
 * keeps the addresses of each group in EndpointSlices (controllers/network-policy), which every agent follows: none may read the
 * labels of tasks of other nodes.
 */
import { createHash } from 'node:crypto';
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

/** On the slices of a group: its id. They are in the system namespace, where nobody else can write them. */
export const peersLabel = 'gantry.dev/network-peers';

export interface PeerGroup {
  id: string;
  /** Of this namespace alone; absent: of those that `namespaceSelector` finds. */
  namespace?: string;
  namespaceSelector?: LabelSelector;
  podSelector: LabelSelector;
  /** Only those that have it, and there only the port that it is. */
  port?: NamedPort;
}

export interface NamedPort {
  name: string;
  protocol: Protocol;
}

/** `namespace`: the policy's own. */
export function peerGroup(
  { podSelector = {}, namespaceSelector }: PolicyPeer,
  namespace: string,
  port?: NamedPort,
): PeerGroup {
  const place = namespaceSelector ? { namespaceSelector } : { namespace };
  const said = [
    namespaceSelector ? formatLabelSelector(namespaceSelector) : { namespace },
    formatLabelSelector(podSelector),
    ...(port ? [port.name, port.protocol] : []),
  ];
  const id = createHash('sha256').update(JSON.stringify(said)).digest('hex').slice(0, 16);
  return { id, ...place, podSelector, ...(port ? { port } : {}) };
}

/** The addresses that are the task's alone, one of a family; none where it shares those of its node, or is over, or has none yet. */
export function ownAddresses({ spec, status }: Pick<Task, 'spec' | 'status'>): string[] {
  const { hostNetwork = true, offline = false } = spec;
  if (hostNetwork || offline || isTerminal(status.phase)) return [];
  // Until it has its network, agents tell of its node's: to let these in would be to let in all that run there.
  const ofNode = hostAddresses({ status });
  return (status.addresses ?? []).filter((address) => !ofNode.includes(address));
}

/**
 * What the group has of the task: its addresses, with a port `10.64.0.5 . 8080`; nothing: it is not in the group. These are the
 * elements of the kernel's sets.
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
