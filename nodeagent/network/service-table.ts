/**
 * The rules of services as one nft table for each IP family. Pure: rules in, text for `nft -f -` out, which the kernel takes in one transaction,
 * so that nobody ever meets half of it.
 *
 *   services     where connections to an address and port lead
 *   sources      who may not connect to some of them
 *   outside      where they lead whoever is outside the cluster, if elsewhere
 *   balanced     at the address of a load balancer this machine offers nothing of its own
 *   endpoint_ID  one endpoint of a service whose clients stay with theirs; set clients_ID has them, for as long as is said
 *   use          counts packets of services whose jobs may have no tasks (service-use.ts)
 *   waker        ports of the agent where connections wait for a task: only those that were led there get in
 *   unreachable  what nobody listens on: refused at once, as a machine without a listener does
 */
import { createHash } from 'node:crypto';
import { hostAndPort } from '../../lib/ip-address.ts';
import { type FamilyWords, familyWords } from './ip-family.ts';
import { useOfServices } from './service-use.ts';
import type { ServicePortRule } from './virtual-ips.ts';

export const tableName = 'gantry';

export interface TableFacts {
  /** The node's own, of the family that all the rules are of. */
  nodeAddress: string;
  /** Addresses of its tasks that have one of their own; absent: none has. */
  taskRange?: string | undefined;
  /** All addresses that services can have; absent: not known. */
  serviceRange?: string | undefined;
  /** Of the agent (waker.ts). */
  wakerPorts?: readonly number[];
}

/**
 * Equal rules give equal text. `known` are the IDs in the table that is there: rules are replaced, and clients are not
 * forgotten. Without it the whole table is.
 */
export function serviceTable(
  rules: readonly ServicePortRule[],
  { nodeAddress, taskRange, serviceRange, wakerPorts = [] }: TableFacts,
  known?: readonly string[],
): string {
  const reachable = rules.filter(({ targets }) => targets.length > 0);
  const empty = rules.filter(({ targets }) => targets.length === 0);
  const stays = stayingClients(reachable);
  const { nft, icmp } = familyWords(nodeAddress);
  const table = `${nft} ${tableName}`;
  return [
    `add table ${table}`,
    ...(known
      ? emptied(
          table,
          known.filter((id) => !stays.has(id)),
        )
      : [`delete table ${table}`]),
    `table ${table} {`,
    ...[...stays.values()].flat(),
    ...chain('services', '', reachable.flatMap(translation)),
    ...chain('unreachable', '', [...empty.map(refusal), ...(serviceRange ? refusals(serviceRange) : [])]),
    ...chain('sources', '', rules.flatMap(closedDoor)),
    ...chain('outside', '', reachable.flatMap(arrival)),
    ...block('chain use', useOfServices(rules)),
    ...chain(
      'balanced',
      'type filter hook input priority filter; policy accept;',
      ownNothing(rules, nodeAddress),
    ),
    ...chain(
      'waker',
      'type filter hook input priority filter; policy accept;',
      wakerPorts.length === 0
        ? []
        : [`tcp dport { ${wakerPorts.join(', ')} } ct status & dnat == 0 reject with tcp reset`],
    ),
    ...chain('prerouting', 'type nat hook prerouting priority dstnat; policy accept;', [
      // From beyond the cluster: the answer has to come back through this node.
      ...(serviceRange ? [`iifname != "${taskBridge}" ${nft} daddr ${serviceRange} ${markFromNode}`] : []),
      'jump sources',
      `iifname != "${taskBridge}" jump outside`,
      'jump services',
    ]),
    ...chain('output', 'type nat hook output priority -100; policy accept;', ['jump services']),
    ...chain('filter_output', 'type filter hook output priority filter; policy accept;', [
      'jump unreachable',
      // While the agent starts again nobody is told that there is no DNS: who asked asks again, and is answered.
      `${nft} saddr ${nodeAddress} ${icmp.name} type destination-unreachable @th,${icmp.toPort},16 53 drop`,
    ]),
    ...chain('filter_forward', 'type filter hook forward priority filter; policy accept;', [
      'jump unreachable',
    ]),
    ...chain('postrouting', 'type nat hook postrouting priority srcnat; policy accept;', [
      // From task to task on one bridge, or to itself: without another source the answer would take the short way. Told by
      // addresses, as a packet has no interface it came in by where bridges hand theirs to netfilter (br_netfilter).
      ...(taskRange
        ? [`oifname "${taskBridge}" ct status dnat ct original ${nft} saddr ${taskRange} masquerade`]
        : []),
      // Who comes to a task of this node, or is one, is answered through it anyway: the task sees who it is.
      `meta mark & ${fromNodeMark} == ${fromNodeMark}${taskRange ? ` oifname != "${taskBridge}" ${nft} saddr != ${taskRange}` : ''} masquerade`,
      ...ownSource(rules),
    ]),
    '}',
    '',
  ].join('\n');
}

/** The IDs in what `nft list table` prints; undefined when there is no table. */
export function knownIds(listed: string): string[] | undefined {
  if (!/^table ip6? /m.test(listed)) return undefined;
  return [...listed.matchAll(/^\s*set clients_(\w+)/gm)].map(([, id = '']) => id);
}

export const listArguments = ({ nft }: FamilyWords): string[] => ['--terse', 'list', 'table', nft, tableName];
export const useArguments = ({ nft }: FamilyWords): string[] => [
  ...['--numeric', 'list', 'chain', nft, tableName, 'use'],
];

/** As kube-proxy marks them. */
const fromNodeMark = '0x4000';
const markFromNode = `meta mark set meta mark or ${fromNodeMark}`;

/** The bridge of tasks with a network of their own. */
export const taskBridge = 'gantry-tasks';

/** Takes out all rules, and what no rule needs any more. */
function emptied(table: string, stale: readonly string[]): string[] {
  return [
    `flush table ${table}`,
    ...stale.flatMap((id) => [`delete chain ${table} endpoint_${id}`, `delete set ${table} clients_${id}`]),
  ];
}

function chain(name: string, hook: string, rules: readonly string[]): string[] {
  return block(`chain ${name}`, [...(hook === '' ? [] : [hook]), ...rules]);
}

/** nft of Debian 12 wants a line of its own for the closing brace. */
function block(head: string, lines: readonly string[]): string[] {
  return [`${head} {`, ...lines, '}'];
}

/** By ID: the clients that an endpoint has for itself, and how they are led there. */
function stayingClients(rules: readonly ServicePortRule[]): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const { address, clients, protocol, targets } of rules) {
    if (!clients) continue;
    const { nft, element } = familyWords(address);
    for (const target of targets) {
      const id = idOf(clients.of, target);
      found.set(id, [
        ...block(`set clients_${id}`, [`type ${element}`, 'size 65535', 'flags dynamic,timeout']),
        ...chain(`endpoint_${id}`, '', [
          `update @clients_${id} { ${nft} saddr timeout ${clients.seconds}s }`,
          `meta l4proto ${protocol.toLowerCase()} dnat to ${placeOf(target)}`,
        ]),
      ]);
    }
  }
  return found;
}

function idOf(service: string, target: string): string {
  return createHash('sha256').update(`${service} ${target}`).digest('hex').slice(0, 16);
}

function translation({ targets, clients, fromNode, ...rule }: ServicePortRule): string[] {
  const [only = ''] = targets;
  const { nft } = familyWords(rule.address);
  const match = matchOf(rule);
  const marked = `${match}${fromNode ? ` ${markFromNode}` : ''}`;
  const any = `numgen random mod ${targets.length}`;
  if (clients) {
    const ids = targets.map((target) => idOf(clients.of, target));
    return [
      ...(fromNode ? [marked] : []),
      ...ids.map((id) => `${match} ${nft} saddr @clients_${id} goto endpoint_${id}`),
      `${match} ${any} vmap { ${ids.map((id, index) => `${index} : goto endpoint_${id}`).join(', ')} }`,
    ];
  }
  if (targets.length === 1) return [`${marked} dnat to ${placeOf(only)}`];
  const map = targets.map((target, index) => `${index} : ${target}`).join(', ');
  return [`${marked} dnat ${nft} addr . port to ${any} map { ${map} }`];
}

/** `10.0.0.1 . 8080` as `10.0.0.1:8080`. */
function placeOf(target: string): string {
  const [address = '', port = ''] = target.split(' . ');
  return hostAndPort(address, port);
}

function closedDoor({ sources, ...rule }: ServicePortRule): string[] {
  if (!sources) return [];
  const { nft } = familyWords(rule.address);
  return [`${matchOf(rule)}${sources.length > 0 ? ` ${nft} saddr != { ${sources.join(', ')} }` : ''} drop`];
}

/** Who balances is to notice that there is nobody here: no answer, as with Kubernetes. */
function arrival({ outside, ...rule }: ServicePortRule): string[] {
  if (!outside) return [];
  if (outside.length === 0) return [`${matchOf(rule)} drop`];
  return translation({ ...rule, targets: outside, fromNode: false });
}

function allottedAddresses(rules: readonly ServicePortRule[]): string[] {
  return [...new Set(rules.filter(({ isAllotted }) => isAllotted).map(({ address }) => address))];
}

function ownNothing(rules: readonly ServicePortRule[], nodeAddress: string): string[] {
  const addresses = allottedAddresses(rules).filter((address) => address !== nodeAddress);
  if (addresses.length === 0) return [];
  const match = `ct direction original ${familyWords(nodeAddress).nft} daddr { ${addresses.join(', ')} }`;
  return [`${match} meta l4proto tcp reject with tcp reset`, `${match} meta l4proto udp reject`];
}

/** Who connects to an address that this machine has itself, comes from there; answers would go to whoever has it then. */
function ownSource(rules: readonly ServicePortRule[]): string[] {
  const addresses = allottedAddresses(rules);
  const { nft } = familyWords(addresses[0] ?? '');
  return addresses.length === 0 ? [] : [`${nft} saddr { ${addresses.join(', ')} } ct status dnat masquerade`];
}

function refusal(rule: ServicePortRule): string {
  return `${matchOf(rule)} reject${rule.protocol === 'TCP' ? ' with tcp reset' : ''}`;
}

/** Behind an address that still stands there nobody is; it must not go out to somebody else's. */
function refusals(range: string): string[] {
  const { nft } = familyWords(range);
  return [`${nft} daddr ${range} meta l4proto tcp reject with tcp reset`, `${nft} daddr ${range} reject`];
}

function matchOf({
  address,
  protocol,
  port,
}: Pick<ServicePortRule, 'address' | 'protocol' | 'port'>): string {
  return `${familyWords(address).nft} daddr ${address} ${protocol.toLowerCase()} dport ${port}`;
}
