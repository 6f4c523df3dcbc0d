/**
 * Connects a virtual machine to its task's network namespace, with two tap devices. One carries the control protocol.
 * The other is joined to the task's interface, whose addresses the guest takes. Every packet of the guest thus passes
 * the node's policies, rate limits and source checks like that of a container.
 */
import { runCommand, tryCommand } from '../../../../command.ts';
import { namespaceSysctls } from '../../../../network/task-networks.ts';
import type { NetworkNamespace } from '../../../runtime.ts';
import { controlLink } from './control-protocol.ts';

export interface GuestNetwork {
  /** The guest's interfaces. */
  taps: { name: string; mac: string }[];
  /** The contents of the file `guestPaths.network`. */
  settings: string;
}

interface Link {
  ifname: string;
  address: string;
  mtu: number;
  addr_info: { family: string; local: string; prefixlen: number; scope: string }[];
}

/** The task's traffic statistics skip interfaces with this prefix (stats/network-usage.ts). */
const [controlTap, taskTap] = ['gantry-control', 'gantry-guest'];

/** Replaces the devices of the task's previous machine. `owner` is the node's user ID of QEMU. */
export async function connectGuest({ path }: NetworkNamespace, owner: number): Promise<GuestNetwork> {
  const inside = (...words: string[]): string[] => [`--net=${path}`, ...words];
  const batch = (tool: string, lines: string[]): Promise<string> =>
    runCommand('nsenter', inside(tool, '-batch', '-'), { input: `${lines.join('\n')}\n` });
  const show = async <T>(...words: string[]): Promise<T[]> =>
    JSON.parse(await runCommand('nsenter', inside('ip', '-json', ...words)));
  const links = await show<Link>('address', 'show');
  // An offline task has no interface.
  const own = links.find(({ ifname }) => ifname === 'eth0');
  const create = (name: string): string[] => [
    ...(links.some(({ ifname }) => ifname === name) ? [`link delete ${name}`] : []),
    `tuntap add ${name} mode tap user ${owner} vnet_hdr`,
  ];
  await batch('ip', [
    ...create(controlTap),
    `address add ${controlLink.node}/${controlLink.prefix} dev ${controlTap}`,
    `link set ${controlTap} up`,
    `neighbour add ${controlLink.guest} lladdr ${controlLink.guestMac} dev ${controlTap}`,
    ...(own ? [...create(taskTap), `link set ${taskTap} mtu ${own.mtu} up`] : []),
  ]);
  const addresses = own?.addr_info.filter(({ scope }) => scope === 'global') ?? [];
  const families = addresses.map(({ family }) => (family === 'inet6' ? 6 : 4));
  const settings = [
    ...namespaceSysctls(families).map((one) => `sysctl ${one.replace('=', ' ')}`),
    'ip link set lo up',
  ];
  const taps: GuestNetwork['taps'] = [{ name: controlTap, mac: controlLink.guestMac }];
  if (own) {
    await tryCommand('nsenter', inside('tc', 'qdisc', 'delete', 'dev', 'eth0', 'ingress'));
    await batch('tc', [...redirect('eth0', taskTap), ...redirect(taskTap, 'eth0')]);
    taps.push({ name: taskTap, mac: own.address });
    settings.push(`ip link set eth0 mtu ${own.mtu} up`);
  }
  for (const [index, { local, prefixlen }] of addresses.entries()) {
    const family = `-${families[index]}`;
    settings.push(`ip ${family} address add ${local}/${prefixlen} dev eth0`);
    for (const { gateway } of await show<{ gateway: string }>(family, 'route', 'show', 'default'))
      settings.push(`ip ${family} route add default via ${gateway}`);
  }
  return { taps, settings: `${settings.join('\n')}\n` };
}

function redirect(from: string, to: string): string[] {
  return [
    `qdisc add dev ${from} ingress`,
    `filter add dev ${from} ingress protocol all u32 match u8 0 0 action mirred egress redirect dev ${to}`,
  ];
}
