/**
 * Generates the nftables rules that implement Services, as one table per IP family. These pure functions
 * produce the input for `nft -f -`, which applies it atomically. The chains are:
 * - `services` translates a Service address and port to an endpoint.
 * - `sources` drops clients outside a load balancer's allowed source ranges.
 * - `outside` handles external clients of Services with `externalTrafficPolicy: Local`.
 * - `balanced` keeps the node's own servers, such as sshd, from being reached at a load balancer IP that the
 *   node announces. It spares the machine's own addresses.
 * - `endpoint_ID` selects one endpoint of a Service with session affinity. The set `clients_ID` holds that
 *   endpoint's clients until they time out.
 * - `use` counts packets to Services whose jobs can scale to zero (service-use.ts).
 * - `waker` guards the agent's own ports for Services that are scaled to zero (waker.ts). Clients may
 *   reach those ports only through a Service address.
 * - `unreachable` immediately rejects connections to Services without endpoints.
 */
import { hostAndPort, isInRange, parseRange } from '../../lib/ip-address.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { type FamilySyntax, familySyntax } from './ip-family.ts';
import { useOfServices } from './service-use.ts';
import type { ServicePortRule } from './virtual-ips.ts';

export const tableName = 'gantry';

export interface TableFacts {
  /** The node's address, in the same IP family as the rules. */
  nodeAddress: string;
  /** The addresses that the machine has without Gantry, such as a public one. */
  machineAddresses?: readonly string[];
  /** The node's task CIDR. Unset if the node has no task network. */
  taskRange?: string | undefined;
  /** The cluster's Service CIDR, if known. */
  serviceRange?: string | undefined;
  /**
   * Whether the machine's own network uses addresses of the Service CIDR. Rejecting the unassigned addresses
   * of the range would then cut the machine off from its neighbours.
   */
  isRangeInUse?: boolean;
  /**
   * The ports on which the agent accepts connections to Services that are scaled to zero. The agent keeps
   * those connections waiting until a task is ready (waker.ts).
   */
  wakerPorts?: readonly number[];
}

/**
 * Renders the nftables table for Services. The output is deterministic.
 *
 * For session affinity, the kernel remembers each endpoint's clients in an nftables set. To preserve those
 * sets, pass the IDs of the installed ones as `known`. The output then replaces the rules, and deletes only
 * the sets that are no longer needed. Without `known`, it recreates the whole table.
 */
export function serviceTable(
  rules: readonly ServicePortRule[],
  {
    nodeAddress,
    machineAddresses = [],
    taskRange,
    serviceRange,
    isRangeInUse = false,
    wakerPorts = [],
  }: TableFacts,
  known?: readonly string[],
): string {
  const reachable = rules.filter(({ targets }) => targets.length > 0);
  const empty = rules.filter(({ targets }) => targets.length === 0);
  const stays = affinityChains(reachable);
  const { nft, icmp } = familySyntax(nodeAddress);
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
    ...chain('unreachable', '', [
      ...empty.map(rejectRule),
      ...(serviceRange && !isRangeInUse ? rejectRangeRules(serviceRange) : []),
    ]),
    ...chain('sources', '', rules.flatMap(sourceRangeFilter)),
    ...chain('outside', '', reachable.flatMap(externalClientRules)),
    ...block('chain use', useOfServices(rules)),
    ...chain(
      'balanced',
      'type filter hook input priority filter; policy accept;',
      rejectHostPorts(rules, nodeAddress, machineAddresses),
    ),
    ...chain(
      'waker',
      'type filter hook input priority filter; policy accept;',
      wakerPorts.length === 0
        ? []
        : [`tcp dport { ${wakerPorts.join(', ')} } ct status & dnat == 0 reject with tcp reset`],
    ),
    ...chain('prerouting', 'type nat hook prerouting priority dstnat; policy accept;', [
      // Mark traffic from outside the cluster for masquerading, so that replies return through this node.
      ...(serviceRange ? [`iifname != "${taskBridge}" ${nft} daddr ${serviceRange} ${markFromNode}`] : []),
      'jump sources',
      // Mark every connection first. DNAT ends this chain, so only connections to a Service keep the mark.
      `ct mark set ct mark or ${serviceConnectionMark}`,
      `iifname != "${taskBridge}" jump outside`,
      'jump services',
      `ct mark set ct mark and 0x${(~Number(serviceConnectionMark) >>> 0).toString(16)}`,
    ]),
    ...chain('output', 'type nat hook output priority -100; policy accept;', ['jump services']),
    ...chain('filter_output', 'type filter hook output priority filter; policy accept;', [
      'jump unreachable',
      // The agent serves cluster DNS, so the DNS port is closed while the agent restarts. Drop the resulting
      // ICMP "port unreachable" responses, so that DNS clients retry instead of failing.
      `${nft} saddr ${nodeAddress} ${icmp.name} type destination-unreachable @th,${icmp.toPort},16 53 drop`,
    ]),
    ...chain('filter_forward', 'type filter hook forward priority filter; policy accept;', [
      'jump unreachable',
    ]),
    ...chain('postrouting', 'type nat hook postrouting priority srcnat; policy accept;', [
      ...(taskRange ? localClientRules(reachable, taskRange) : []),
      // Do not masquerade traffic to or from the tasks on this node. Their replies pass through this node
      // anyway. Without masquerading, the receiving task also sees the real client address.
      `meta mark & ${fromNodeMark} == ${fromNodeMark}${taskRange ? ` oifname != "${taskBridge}" ${nft} saddr != ${taskRange}` : ''} masquerade`,
      ...ownSource(rules),
    ]),
    '}',
    '',
  ].join('\n');
}

/**
 * Parses the output of `nft list table` and returns the IDs of the nftables sets that track session affinity.
 * Returns undefined if the table does not exist.
 */
export function affinitySetIds(listed: string): string[] | undefined {
  if (!/^table ip6? /m.test(listed)) return undefined;
  return [...listed.matchAll(/^\s*set clients_(\w+)/gm)].map(([, id = '']) => id);
}

export const listArguments = ({ nft }: FamilySyntax): string[] => [
  '--terse',
  'list',
  'table',
  nft,
  tableName,
];
export const useArguments = ({ nft }: FamilySyntax): string[] => [
  ...['--numeric', 'list', 'chain', nft, tableName, 'use'],
];

/**
 * The conntrack mark of connections that arrive on an interface and are translated to an endpoint. The rules
 * in the host's firewall accept these (firewall/iptables-rules.ts).
 */
export const serviceConnectionMark = '0x1000';

/** The packet mark that shows that the node routes the traffic between its tasks (local-routing.ts). */
export const routedMark = '0x1000';

/** The packet mark that requests masquerading. kube-proxy uses the same value. */
const fromNodeMark = '0x4000';
const markFromNode = `meta mark set meta mark or ${fromNodeMark}`;

/**
 * The name of the node's Linux bridge for tasks. Tasks that have their own network namespace are attached to
 * this bridge.
 */
export const taskBridge = 'gantry-tasks';

/**
 * Returns the commands that flush all rules and delete the session affinity chains and sets that are no
 * longer used.
 */
function emptied(table: string, stale: readonly string[]): string[] {
  return [
    `flush table ${table}`,
    ...stale.flatMap((id) => [`delete chain ${table} endpoint_${id}`, `delete set ${table} clients_${id}`]),
  ];
}

function chain(name: string, hook: string, rules: readonly string[]): string[] {
  return block(`chain ${name}`, [...(hook === '' ? [] : [hook]), ...rules]);
}

/**
 * Renders an nftables block: a heading, followed by lines in braces. The nft version in Debian 12 requires
 * the closing brace on its own line.
 */
function block(head: string, lines: readonly string[]): string[] {
  return [`${head} {`, ...lines, '}'];
}

/**
 * Renders the nftables objects for session affinity. Each Service endpoint gets a chain, and a set that
 * remembers the addresses of its clients. The result is keyed by endpoint ID, which also appears in the names
 * `endpoint_<id>` and `clients_<id>`.
 */
function affinityChains(rules: readonly ServicePortRule[]): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const { address, clients, protocol, targets } of rules) {
    if (!clients) continue;
    const { nft, element } = familySyntax(address);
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
  return sha256Hex(`${service} ${target}`, 16);
}

function translation({ targets, limited = [], clients, fromNode, ...rule }: ServicePortRule): string[] {
  const { nft } = familySyntax(rule.address);
  const match = matchOf(rule);
  const mark = fromNode ? ` ${markFromNode}` : '';
  const choiceAmong = (members: readonly string[]): string => {
    const any = `numgen random mod ${members.length}`;
    if (clients)
      return ` ${any} vmap { ${members.map((target, index) => `${index} : goto endpoint_${idOf(clients.of, target)}`).join(', ')} }`;
    if (members.length === 1) return `${mark} dnat to ${placeOf(members[0]!)}`;
    const map = members.map((target, index) => `${index} : ${target}`).join(', ');
    return `${mark} dnat ${nft} addr . port to ${any} map { ${map} }`;
  };
  const rules = clients
    ? [
        ...(fromNode ? [`${match}${mark}`] : []),
        ...targets
          .map((target) => idOf(clients.of, target))
          .map((id) => `${match} ${nft} saddr @clients_${id} goto endpoint_${id}`),
      ]
    : [];
  // Each rule sees only the connections that earlier rules did not match, so its probability is relative to those.
  let remaining = 100;
  for (const { members, percent } of limited) {
    rules.push(`${match} numgen random mod ${remaining} < ${percent}${choiceAmong(members)}`);
    remaining -= percent;
  }
  const taken = new Set(limited.flatMap(({ members }) => members));
  return [...rules, `${match}${choiceAmong(targets.filter((target) => !taken.has(target)))}`];
}

/** Converts an address and port from nftables syntax (`10.0.0.1 . 8080`) to `10.0.0.1:8080`. */
function placeOf(target: string): string {
  const [address = '', port = ''] = target.split(' . ');
  return hostAndPort(address, port);
}

/**
 * Masquerades a task that reaches itself through a Service, because it would answer itself without passing NAT. The
 * reply of another local task bypasses NAT too, unless the node routes the traffic between its tasks. The rules
 * identify the sender by its address, because with br_netfilter the packet has no input interface.
 */
function localClientRules(rules: readonly ServicePortRule[], taskRange: string): string[] {
  const { nft } = familySyntax(taskRange);
  const range = parseRange(taskRange);
  const addresses = new Set(rules.flatMap(({ targets }) => targets.map((target) => target.split(' ')[0]!)));
  const selves = [...addresses].filter((each) => isInRange(range, each)).map((each) => `${each} . ${each}`);
  const match = `oifname "${taskBridge}" ct status dnat`;
  return [
    ...(selves.length > 0
      ? [`${match} ${nft} saddr . ${nft} daddr { ${selves.join(', ')} } masquerade`]
      : []),
    `${match} ct original ${nft} saddr ${taskRange} meta mark & ${routedMark} == 0 masquerade`,
  ];
}

function sourceRangeFilter({ sources, ...rule }: ServicePortRule): string[] {
  if (!sources) return [];
  const { nft } = familySyntax(rule.address);
  return [`${matchOf(rule)}${sources.length > 0 ? ` ${nft} saddr != { ${sources.join(', ')} }` : ''} drop`];
}

/**
 * Returns the nftables rules for traffic from outside the cluster to a Service with `externalTrafficPolicy:
 * Local`. If the Service has no endpoints on this node, the rules drop the packets, so that the load balancer
 * notices that this node cannot serve them. Kubernetes does the same.
 */
function externalClientRules({ outside, limitedOutside = [], ...rule }: ServicePortRule): string[] {
  if (!outside) return [];
  if (outside.length === 0) return [`${matchOf(rule)} drop`];
  return translation({ ...rule, targets: outside, limited: limitedOutside, fromNode: false });
}

function allottedAddresses(rules: readonly ServicePortRule[]): string[] {
  return [...new Set(rules.filter(({ isAllocated }) => isAllocated).map(({ address }) => address))];
}

function rejectHostPorts(
  rules: readonly ServicePortRule[],
  nodeAddress: string,
  machineAddresses: readonly string[],
): string[] {
  const addresses = allottedAddresses(rules).filter(
    (address) => address !== nodeAddress && !machineAddresses.includes(address),
  );
  if (addresses.length === 0) return [];
  const match = `ct direction original ${familySyntax(nodeAddress).nft} daddr { ${addresses.join(', ')} }`;
  return [`${match} meta l4proto tcp reject with tcp reset`, `${match} meta l4proto udp reject`];
}

/**
 * Keeps the node's own connections to Services working when a load balancer IP moves to another node. While
 * the node holds such an IP, the kernel may pick it as a connection's source address, and replies would
 * follow the IP when it moves. The returned rule therefore masquerades those connections to the node's own
 * address.
 */
function ownSource(rules: readonly ServicePortRule[]): string[] {
  const addresses = allottedAddresses(rules);
  const { nft } = familySyntax(addresses[0] ?? '');
  return addresses.length === 0 ? [] : [`${nft} saddr { ${addresses.join(', ')} } ct status dnat masquerade`];
}

function rejectRule(rule: ServicePortRule): string {
  return `${matchOf(rule)} reject${rule.protocol === 'TCP' ? ' with tcp reset' : ''}`;
}

/**
 * Rejects traffic to the Service CIDR that no rule has translated, so that it does not leak out of the
 * cluster.
 */
function rejectRangeRules(range: string): string[] {
  const { nft } = familySyntax(range);
  return [`${nft} daddr ${range} meta l4proto tcp reject with tcp reset`, `${nft} daddr ${range} reject`];
}

function matchOf({
  address,
  protocol,
  port,
}: Pick<ServicePortRule, 'address' | 'protocol' | 'port'>): string {
  return `${familySyntax(address).nft} daddr ${address} ${protocol.toLowerCase()} dport ${port}`;
}
