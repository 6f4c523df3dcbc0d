/**
 * What network policies allow a task, as a list: policies add up, and who is selected by one for a direction may do in that direction
 * what is on the list, and nothing else. Pure.
 */
import { matchesLabels, requirementsOf } from '../../../meta/label-selector.ts';
import { keyOf } from '../../../meta/object-meta.ts';
import type { Task } from '../../tasks/task-schema.ts';
import type { IpBlock, NetworkPolicy, PolicyPeer, PolicyPort, Protocol } from './network-policy.ts';
import { namedPort, type PeerGroup, peerGroup } from './peer-groups.ts';

export type Direction = 'Ingress' | 'Egress';

export interface PortRange {
  protocol: Protocol;
  first: number;
  last: number;
}

export type Peer = { group: PeerGroup } | { block: IpBlock };

export interface Allowance {
  /** `default/db`. */
  policy: string;
  /** `ingress[0]`. */
  rule: string;
  /** Absent: everybody. */
  peers?: Peer[];
  /** Absent: all, of every protocol. Of a group that has a port of its own, that alone counts. */
  ports?: PortRange[];
}

export interface Isolation {
  /** Those that select the task. */
  policies: string[];
  allowances: Allowance[];
}

type Selected = Pick<Task, 'metadata' | 'spec'>;

/** `policies` may be all there are. Undefined: nothing is forbidden in this direction. */
export function isolationOf(
  task: Selected,
  direction: Direction,
  policies: readonly NetworkPolicy[],
): Isolation | undefined {
  const selecting = policies.filter((policy) => isAbout(policy, direction) && selects(policy, task));
  if (selecting.length === 0) return undefined;
  return {
    policies: selecting.map(keyOf),
    allowances: selecting.flatMap((policy) => allowancesOf(policy, direction, task)),
  };
}

export function selects({ metadata, spec }: NetworkPolicy, task: Pick<Task, 'metadata'>): boolean {
  return (
    metadata.namespace === task.metadata.namespace &&
    matchesLabels(requirementsOf(spec?.podSelector ?? {}), task.metadata.labels)
  );
}

/** By id: all whose addresses somebody has to know for the policy. */
export function groupsOf(policy: NetworkPolicy): Map<string, PeerGroup> {
  const groups = (['Ingress', 'Egress'] as const)
    .filter((direction) => isAbout(policy, direction))
    .flatMap((direction) => allowancesOf(policy, direction))
    .flatMap(({ peers = [] }) => peers.flatMap((peer) => ('group' in peer ? [peer.group] : [])));
  return new Map(groups.map((group) => [group.id, group]));
}

function isAbout({ spec }: NetworkPolicy, direction: Direction): boolean {
  return spec?.policyTypes?.includes(direction) ?? direction === 'Ingress';
}

/** `task`: whose ports have the names that a rule for who comes in speaks of. */
function allowancesOf(policy: NetworkPolicy, direction: Direction, task?: Selected): Allowance[] {
  const { ingress = [], egress = [] } = policy.spec ?? {};
  const namespace = policy.metadata.namespace ?? '';
  const rules =
    direction === 'Ingress'
      ? ingress.map(({ ports, from }) => ({ ports, peers: from }))
      : egress.map(({ ports, to }) => ({ ports, peers: to }));
  return rules.flatMap(({ ports = [], peers = [] }, index): Allowance[] => {
    const place = { policy: keyOf(policy), rule: `${direction.toLowerCase()}[${index}]` };
    const all = peers.length === 0 ? {} : { peers: peers.map((peer) => peerOf(peer, namespace)) };
    if (ports.length === 0) return [{ ...place, ...all }];
    const ranges = ports.flatMap((port) => rangeOf(port, direction === 'Ingress' ? task : undefined));
    const named = direction === 'Egress' ? ports.flatMap((port) => namedPeers(port, peers, namespace)) : [];
    return [
      ...(ranges.length > 0 || (direction === 'Ingress' && !task)
        ? [{ ...place, ...all, ports: ranges }]
        : []),
      ...(named.length > 0 ? [{ ...place, peers: named }] : []),
    ];
  });
}

function peerOf(peer: PolicyPeer, namespace: string): Peer {
  return peer.ipBlock ? { block: peer.ipBlock } : { group: peerGroup(peer, namespace) };
}

function rangeOf({ protocol = 'TCP', port, endPort }: PolicyPort, task?: Selected): PortRange[] {
  if (port === undefined) return [{ protocol, first: 1, last: 65_535 }];
  const first = typeof port === 'number' ? port : task && namedPort(task, { name: port, protocol });
  return first === undefined ? [] : [{ protocol, first, last: endPort ?? first }];
}

/** A port by its name is another number with each that has it; of addresses beyond the cluster nobody knows names. */
function namedPeers(
  { protocol = 'TCP', port }: PolicyPort,
  peers: readonly PolicyPeer[],
  namespace: string,
): Peer[] {
  if (typeof port !== 'string') return [];
  const named = peers.length === 0 ? [{ namespaceSelector: {} }] : peers.filter(({ ipBlock }) => !ipBlock);
  return named.map((peer) => ({ group: peerGroup(peer, namespace, { name: port, protocol }) }));
}
