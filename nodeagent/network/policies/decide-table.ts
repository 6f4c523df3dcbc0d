/**
 * Computes the node's nftables table of network policies for one IP family. Pure functions.
 *
 * Each task that a policy isolates gets an ingress or egress chain of rules. A chain is named by a hash of
 * its rules, so tasks with identical rules share one chain. Rules that select the same pods share one address
 * set.
 */
import { blockRanges, mergeRanges } from '../../../api/kinds/networking/policies/address-block.ts';
import {
  type Allowance,
  type Direction,
  type Isolation,
  isolationKey,
  isolationOf,
  type Peer,
  type PortRange,
} from '../../../api/kinds/networking/policies/isolation.ts';
import type { PeerGroup } from '../../../api/kinds/networking/policies/peer-groups.ts';
import type { NetworkPolicy, Task } from '../../../api/kinds/resources.ts';
import { rangeFamily, spanText } from '../../../lib/ip-address.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { type FamilySyntax, ofFamily, syntaxByFamily } from '../ip-family.ts';

export interface AddressSet {
  /**
   * Whether this nftables set holds address and port pairs (`10.64.0.5 . 8080`) instead of plain addresses.
   */
  hasPorts: boolean;
  elements: ReadonlySet<string>;
}

/**
 * The desired contents of the nftables table for network policies. `sets` and `chains` are keyed by name.
 * `ingress` and `egress` map a task's address to the name of the chain that filters its traffic.
 */
export interface PolicyTable {
  syntax: FamilySyntax;
  sets: Map<string, AddressSet>;
  chains: Map<string, readonly string[]>;
  ingress: Map<string, string>;
  egress: Map<string, string>;
}

/** A task on this node and one of its addresses. A dual-stack task has one entry per address. */
export interface LocalTask {
  address: string;
  task: Task;
}

export interface PolicyFacts {
  tasks: readonly LocalTask[];
  policiesIn: (namespace: string) => readonly NetworkPolicy[];
  /**
   * Returns the addresses of a peer group, which is the set of pods that a network policy rule selects. The
   * addresses are formatted as nftables set elements and cover both IP families.
   */
  elementsOf: (group: PeerGroup) => ReadonlySet<string>;
}

export function decideTable(
  { tasks, policiesIn, elementsOf }: PolicyFacts,
  words: FamilySyntax = syntaxByFamily[4],
): PolicyTable {
  const table = emptyTable(words);
  const isOfFamily = (element: string): boolean =>
    ofFamily([element.split(' ')[0] ?? ''], words.family).length > 0;
  const addChain = (direction: Direction, task: Task): string | undefined => {
    const isolation = isolationOf(task, direction, policiesIn(task.metadata.namespace ?? ''));
    if (!isolation) return undefined;
    const rules = rulesOf(isolation, direction, words);
    const chain = `may_${sha256Hex(rules.join('\n'), 16)}`;
    table.chains.set(chain, rules);
    for (const { peers = [] } of isolation.allowances)
      for (const peer of peers)
        if ('group' in peer && !table.sets.has(setName(peer.group)))
          table.sets.set(setName(peer.group), {
            hasPorts: peer.group.port !== undefined,
            elements: new Set([...elementsOf(peer.group)].filter(isOfFamily)),
          });
    return chain;
  };
  const chains = new Map<string, string | undefined>();
  const isolate = (direction: Direction, { address, task }: LocalTask): void => {
    const key = isolationKey(task, direction, policiesIn(task.metadata.namespace ?? ''));
    if (!chains.has(key)) chains.set(key, addChain(direction, task));
    const chain = chains.get(key);
    if (chain !== undefined) table[direction === 'Ingress' ? 'ingress' : 'egress'].set(address, chain);
  };
  for (const task of tasks.filter(({ address }) => isOfFamily(address))) {
    isolate('Ingress', task);
    isolate('Egress', task);
  }
  return table;
}

export function emptyTable(syntax: FamilySyntax): PolicyTable {
  return { syntax, sets: new Map(), chains: new Map(), ingress: new Map(), egress: new Map() };
}

const setName = ({ id }: PeerGroup): string => `peers_${id}`;

/**
 * Returns the rules of the nftables chain that enforces network policies in one direction. Allowed packets
 * get the `return` verdict. All other packets are dropped.
 *
 * A new pod may try to connect before its address has been added to the allowed set. Clients resend dropped
 * packets, so the connection succeeds once the address is added.
 */
function rulesOf({ allowances }: Isolation, direction: Direction, words: FamilySyntax): string[] {
  const other = `${words.nft} ${direction === 'Ingress' ? 'saddr' : 'daddr'}`;
  const allowing = allowances.flatMap(({ peers, ports }: Allowance) => {
    const ofPorts = portMatches(ports);
    return peerMatches(peers, other, words).flatMap((peer) =>
      ofPorts.map((port) => [peer, port, 'return'].filter(Boolean).join(' ')),
    );
  });
  return [...new Set(allowing).values(), 'drop'];
}

function peerMatches(peers: readonly Peer[] | undefined, other: string, { family }: FamilySyntax): string[] {
  if (!peers) return [''];
  const all = peers.flatMap((peer) => ('block' in peer ? blockRanges(peer.block) : []));
  const blocks = mergeRanges(all.filter((range) => rangeFamily(range) === family));
  const groups = peers.flatMap((peer) => ('group' in peer ? [peer.group] : []));
  return [
    ...(blocks.length > 0 ? [`${other} { ${blocks.map(spanText).join(', ')} }`] : []),
    ...groups.map((group) =>
      group.port
        ? `meta l4proto ${group.port.protocol.toLowerCase()} ${other} . th dport @${setName(group)}`
        : `${other} @${setName(group)}`,
    ),
  ];
}

function portMatches(ports: readonly PortRange[] | undefined): string[] {
  if (!ports) return [''];
  return (['TCP', 'UDP', 'SCTP'] as const).flatMap((protocol) => {
    const own = ports.filter((port) => port.protocol === protocol);
    const ranges = mergeRanges(
      own.map(({ first, last }) => ({ base: BigInt(first), size: BigInt(last - first + 1) })),
    );
    const texts = ranges.map(({ base, size }) => (size === 1n ? `${base}` : `${base}-${base + size - 1n}`));
    return texts.length > 0 ? [`${protocol.toLowerCase()} dport { ${texts.join(', ')} }`] : [];
  });
}
