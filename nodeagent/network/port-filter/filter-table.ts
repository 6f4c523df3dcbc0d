/**
 * Renders an nftables table that closes ports to untrusted sources (design 0136). Pure functions. The chains are:
 * - `untrusted` accepts the packets of trusted sources, and rejects the others as a closed port would.
 * - `components` sends the packets for the ports of Gantry's components there.
 * - `tasks` does the same for tasks on the node's network, unless the connection was made to a Service.
 * - `dynamic_ports` does the same for the dynamic host ports of tasks that have their own address.
 *
 * Invariant: the table has no effect on a port that it does not list, such as that of sshd.
 */
import { wireguardDevice } from '../../../api/kinds/nodes/wireguard-peers.ts';
import { dynamicHostPorts } from '../../../api/kinds/tasks/task-request.ts';
import { canonicalAddress, familyOf } from '../../../lib/ip-address.ts';
import { familySyntax, ofFamily, syntaxByFamily } from '../ip-family.ts';
import { tunnelDevices } from '../routes/decide-routes.ts';
import { serviceConnectionMark, taskBridge } from '../service-table.ts';

export interface ClosedPort {
  protocol: string;
  port: number;
  /** Unset or `::` for all addresses, and `0.0.0.0` for all IPv4 addresses. */
  address?: string | undefined;
}

export interface FilterFacts {
  /** The addresses and CIDRs that may connect. */
  trusted: readonly string[];
  components: readonly ClosedPort[];
  /** If unset, the tasks' ports stay as an earlier process has installed them. */
  tasks?: readonly ClosedPort[] | undefined;
}

/** Only this machine, its tasks and other members of the cluster can send packets to these devices. */
const trustedDevices = ['lo', taskBridge, wireguardDevice, ...Object.values(tunnelDevices)];

export function filterTable(name: string, { trusted, components, tasks }: FilterFacts): string {
  const table = `inet ${name}`;
  const chain = (title: string, hook: string | undefined, rules: readonly string[]): string[] => [
    `add chain ${table} ${title}${hook ? ` { type filter hook ${hook} priority filter; policy accept; }` : ''}`,
    `flush chain ${table} ${title}`,
    ...rules.map((rule) => `add rule ${table} ${title} ${rule}`),
  ];
  const notToService = `ct mark & ${serviceConnectionMark} == 0`;
  const { first, count } = dynamicHostPorts;
  return [
    `add table ${table}`,
    ...chain('untrusted', undefined, [
      'ct direction reply accept',
      `iifname { ${trustedDevices.map((device) => `"${device}"`).join(', ')} } accept`,
      ...Object.values(syntaxByFamily).flatMap(({ family, nft }) => {
        const sources = [...new Set(ofFamily(trusted, family))].sort();
        return sources.length > 0 ? `${nft} saddr { ${sources.join(', ')} } accept` : [];
      }),
      'meta l4proto tcp reject with tcp reset',
      'reject',
    ]),
    ...chain(
      'components',
      'input',
      matchesOf(components).map((match) => `${match} goto untrusted`),
    ),
    ...(tasks
      ? [
          ...chain(
            'tasks',
            'input',
            matchesOf(tasks).map((match) => `${match} ${notToService} goto untrusted`),
          ),
          ...chain(
            'dynamic_ports',
            'forward',
            ['tcp', 'udp', 'sctp'].map(
              (protocol) =>
                `oifname "${taskBridge}" ct status dnat ${notToService} meta l4proto ${protocol} ct original proto-dst ${first}-${first + count - 1} goto untrusted`,
            ),
          ),
        ]
      : []),
    '',
  ].join('\n');
}

function matchesOf(ports: readonly ClosedPort[]): string[] {
  const groups = Map.groupBy(
    ports,
    ({ address, protocol }) => `${destinationOf(address)}${protocol.toLowerCase()}`,
  );
  return [...groups]
    .map(([match, own]) => {
      const numbers = [...new Set(own.map(({ port }) => port))].sort((left, right) => left - right);
      return `${match} dport { ${numbers.join(', ')} }`;
    })
    .sort();
}

/** A task's author writes its `hostIP`, so only a valid address becomes part of a rule. */
function destinationOf(address = '::'): string {
  if (address === '0.0.0.0') return 'meta nfproto ipv4 ';
  if (address === '::' || familyOf(address) === undefined) return '';
  return `${familySyntax(address).nft} daddr ${canonicalAddress(address)} `;
}
