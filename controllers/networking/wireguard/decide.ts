/**
 * Decides which machines the list of WireGuard peers has. Pure functions.
 *
 * Invariant: no two entries share a key or an address. An entry that is listed keeps its own, so a compromised node
 * cannot attract another machine's traffic.
 */
import type { NodeRange } from '../../../api/kinds/nodes/node-ranges.ts';
import {
  isServerPeer,
  type Peer,
  type PeerList,
  readPeerDescription,
  wireguardAnnotation,
} from '../../../api/kinds/nodes/wireguard-peers.ts';
import type { Node } from '../../../api/kinds/resources.ts';

/** How long a removed server stays listed. It needs the tunnel to leave etcd, and to learn that it was removed. */
export const removalGraceMs = 30_000;

export interface PeerFacts {
  list: PeerList;
  nodes: readonly Node[];
  ranges: readonly NodeRange[];
  /** The names of the etcd members. Undefined if the cluster does not run etcd. */
  members: readonly string[] | undefined;
  /** The addresses of the running API servers. */
  apiServers: readonly string[];
  nowMs: number;
}

export interface PeerDecision {
  list: PeerList;
  refused: { node: Node; message: string }[];
}

export function decidePeers(facts: PeerFacts): PeerDecision {
  const { list, nodes, ranges, apiServers } = facts;
  const servers = list.peers.filter(isServerPeer).flatMap((server) => keptServer(server, facts) ?? []);
  const serverNames = new Set(list.peers.filter(isServerPeer).map(({ name }) => name));
  const others = nodes.filter(({ metadata }) => !serverNames.has(metadata.name));
  const described = new Set(others.filter(annotationOf).map(({ metadata }) => metadata.name));
  const owners = new Map<string, string>();
  const claimsOf = ({ publicKey, addresses }: Peer): string[] => [publicKey, ...addresses];
  for (const peer of [...servers, ...list.peers.filter(({ name }) => described.has(name))])
    for (const claim of claimsOf(peer)) if (!owners.has(claim)) owners.set(claim, peer.name);

  const peers = [...servers];
  const refused: PeerDecision['refused'] = [];
  for (const node of others.filter(annotationOf)) {
    const { name } = node.metadata;
    const description = readPeerDescription(annotationOf(node));
    const peer = description && { name, ...description };
    const taken = peer && claimsOf(peer).find((claim) => (owners.get(claim) ?? name) !== name);
    if (!peer) refused.push({ node, message: `the annotation ${wireguardAnnotation} is not valid` });
    else if (taken !== undefined)
      refused.push({
        node,
        message: `${taken} belongs to machine ${owners.get(taken)}; run 'gantry join' on this node again`,
      });
    else {
      for (const claim of claimsOf(peer)) owners.set(claim, name);
      peers.push(peer);
    }
  }

  const rangesOf = Map.groupBy(ranges, ({ node }) => node);
  const withRanges = peers.map((peer) => ({
    ...peer,
    taskRanges: rangesOf.get(peer.name)?.map(({ range }) => range) ?? [],
  }));
  const members = servers.filter(({ removedAtMs }) => removedAtMs === undefined);
  const running = members.filter(({ addresses }) => addresses.some((each) => apiServers.includes(each)));
  const relays = (running.length > 0 ? running : members).map(({ name }) => name);
  return { list: { cidr: list.cidr, peers: withRanges, relays }, refused };
}

export function annotationOf({ metadata }: Node): string | undefined {
  return metadata.annotations?.[wireguardAnnotation];
}

/** Follows a server's etcd membership. A joining server is listed before it is a member. */
function keptServer(server: Peer, { members, nowMs }: PeerFacts): Peer | undefined {
  const { removedAtMs = nowMs, ...kept } = server;
  if (members?.includes(server.name)) return { ...kept, wasEtcdMember: true };
  if (!members || !server.wasEtcdMember) return server;
  return nowMs < removedAtMs + removalGraceMs ? { ...kept, removedAtMs } : undefined;
}
