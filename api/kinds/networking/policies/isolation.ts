/**
 * Computes which traffic the network policies allow for a task. Ingress and egress are handled separately.
 * Once a policy selects the task for a direction, traffic in that direction is denied unless a rule allows
 * it. The rules of all such policies are combined into one allow list. Pure functions.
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
  /** The policy's namespace and name, such as `default/db`. */
  policy: string;
  /** The rule within the policy, such as `ingress[0]`. */
  rule: string;
  /** The allowed peers. If unset, all peers are allowed. */
  peers?: Peer[];
  /**
   * The allowed destination ports. If unset, only `peers` limits the traffic.
   *
   * A named port in an egress rule, such as `http`, is not listed here, because its number can differ between
   * destination pods. It is enforced through `peers`, where each peer then carries the port name.
   */
  ports?: PortRange[];
}

export interface Isolation {
  /** The policies that select the task. */
  policies: string[];
  allowances: Allowance[];
}

type Selected = Pick<Task, 'metadata' | 'spec'>;

/**
 * Returns the task's allow list for one direction, or undefined if it is unrestricted. `policies` may include
 * policies that do not select the task.
 */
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

/** Returns a key that is the same for tasks to which `isolationOf` gives the same allow list. */
export function isolationKey(
  task: Selected,
  direction: Direction,
  policies: readonly NetworkPolicy[],
): string {
  const selecting = policies.filter((policy) => isAbout(policy, direction) && selects(policy, task));
  const { containers, initContainers = [] } = task.spec;
  const named = [...containers, ...initContainers].flatMap(({ ports = [] }) =>
    ports.flatMap(({ name, protocol, containerPort }) =>
      name ? [`${name}/${protocol}/${containerPort}`] : [],
    ),
  );
  return JSON.stringify([direction, selecting.map(keyOf), direction === 'Ingress' ? named : []]);
}

export function selects({ metadata, spec }: NetworkPolicy, task: Pick<Task, 'metadata'>): boolean {
  return (
    metadata.namespace === task.metadata.namespace &&
    matchesLabels(requirementsOf(spec?.podSelector ?? {}), task.metadata.labels)
  );
}

/**
 * Returns the policy's peer groups, keyed by group ID. A peer group is a set of pods that a rule selects by
 * label. Enforcing the policy requires the addresses of those pods.
 */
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

/**
 * Converts a policy's rules to allow list entries. If an ingress rule refers to a port by name, the number is
 * looked up in the container ports of `task`.
 */
function allowancesOf(policy: NetworkPolicy, direction: Direction, task?: Selected): Allowance[] {
  const { ingress = [], egress = [] } = policy.spec ?? {};
  const namespace = policy.metadata.namespace ?? '';
  const rules =
    direction === 'Ingress'
      ? ingress.map(({ ports, from }) => ({ ports, peers: from }))
      : egress.map(({ ports, to }) => ({ ports, peers: to }));
  return rules.flatMap(({ ports = [], peers = [] }, index): Allowance[] => {
    const place = { policy: keyOf(policy), rule: `${direction.toLowerCase()}[${index}]` };
    const all = peers.length === 0 ? {} : { peers: peersOf(peers, namespace) };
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

/** A node agent asks for the same rule once for each of its tasks, and each peer costs a hash. */
const knownPeers = new WeakMap<readonly PolicyPeer[], { namespace: string; peers: Peer[] }>();

function peersOf(written: readonly PolicyPeer[], namespace: string): Peer[] {
  const known = knownPeers.get(written);
  if (known?.namespace === namespace) return known.peers;
  const peers = written.map((peer) => peerOf(peer, namespace));
  knownPeers.set(written, { namespace, peers });
  return peers;
}

function peerOf(peer: PolicyPeer, namespace: string): Peer {
  return peer.ipBlock ? { block: peer.ipBlock } : { group: peerGroup(peer, namespace) };
}

function rangeOf({ protocol = 'TCP', port, endPort }: PolicyPort, task?: Selected): PortRange[] {
  if (port === undefined) return [{ protocol, first: 1, last: 65_535 }];
  const first = typeof port === 'number' ? port : task && namedPort(task, { name: port, protocol });
  return first === undefined ? [] : [{ protocol, first, last: endPort ?? first }];
}

/**
 * Returns the destinations of an egress rule that refers to a port by name. Each destination is a group of
 * pods, because the port number can differ from pod to pod. ipBlock destinations are skipped, because they
 * have no named ports.
 */
function namedPeers(
  { protocol = 'TCP', port }: PolicyPort,
  peers: readonly PolicyPeer[],
  namespace: string,
): Peer[] {
  if (typeof port !== 'string') return [];
  const named = peers.length === 0 ? [{ namespaceSelector: {} }] : peers.filter(({ ipBlock }) => !ipBlock);
  return named.map((peer) => ({ group: peerGroup(peer, namespace, { name: port, protocol }) }));
}
