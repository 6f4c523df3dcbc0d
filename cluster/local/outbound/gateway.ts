/**
 * The gateway of a local cluster: a network namespace that passes outbound packets to slirp4netns, which opens
 * ordinary sockets on the machine for them (design 0124). The machine itself forwards nothing.
 */
import { accessSync, constants, existsSync } from 'node:fs';
import { findProgram } from '../../../lib/find-program.ts';
import type { Component } from '../../component.ts';
import type { ClusterHome, ClusterRecord, Gateway } from '../cluster-home.ts';
import { type Bridge, ensureNamespace, ipBatch, linksOf, namespacePath, type Place } from '../network.ts';

export const gatewayComponentName = 'gateway';

/** The link to slirp4netns. Its addresses are link-local, so that they hide no network that the machine routes to. */
export const uplink = {
  device: 'tap0',
  range: '169.254.213.0/24',
  address: '169.254.213.100',
  /** The next hop. slirp4netns translates this address to the machine's 127.0.0.1. */
  host: '169.254.213.2',
  /** slirp4netns translates this address to the first IPv4 name server of the machine's resolv.conf. */
  dns: '169.254.213.3',
} as const;

const tunDevice = '/dev/net/tun';

/** Returns why this user cannot run a gateway, with the command that allows it. */
export function gatewayProblem(): string | undefined {
  if (!findProgram('slirp4netns')) return 'slirp4netns is missing; run: sudo apt-get install slirp4netns';
  if (!existsSync(tunDevice)) return `${tunDevice} is missing; run: sudo modprobe tun`;
  try {
    accessSync(tunDevice, constants.R_OK | constants.W_OK);
    return undefined;
  } catch {
    return `your user may not open ${tunDevice}; run: sudo chmod 0666 ${tunDevice}`;
  }
}

export const gatewayNamespace = ({ machineName }: ClusterHome): string => `gantry-${machineName}-.gateway`;

/** A rootless cluster's bridge is already in a namespace of its own, which serves as the gateway. */
export function planGateway(home: ClusterHome, bridge: Bridge, isRootless: boolean): Gateway {
  return isRootless
    ? { address: bridge.address }
    : { address: `${bridge.subnet}.2`, namespace: gatewayNamespace(home) };
}

/** Creates the gateway's interfaces. The tap device is persistent, so its route survives a restart of slirp4netns. */
export async function ensureGateway({ address, namespace }: Gateway, bridge: Bridge): Promise<void> {
  if (namespace) await ensureNamespace(namespace, [address], bridge);
  const { device } = uplink;
  const exists = (await linksOf({ namespace })).some(({ ifname }) => ifname === device);
  await ipBatch(
    { namespace },
    `${exists ? '' : `tuntap add ${device} mode tap\n`}addr replace ${uplink.address}/24 dev ${device}
link set ${device} up
route replace default via ${uplink.host}
`,
  );
}

/** Returns whether slirp4netns has opened the tap device. */
export async function isGatewayConnected(place: Place): Promise<boolean> {
  return (await linksOf(place)).some(
    ({ ifname, flags }) => ifname === uplink.device && flags.includes('LOWER_UP'),
  );
}

/** `holderPid` is the process that keeps the namespaces of a rootless cluster. */
export function gatewayComponents({ gateway }: ClusterRecord, holderPid: number | undefined): Component[] {
  if (!gateway) return [];
  const target = gateway.namespace
    ? ['--netns-type=path', namespacePath(gateway.namespace)]
    : [String(holderPid)];
  // slirp4netns parses the packets of tasks, so it gives up its privileges and its view of the file system.
  const args = ['--enable-sandbox', '--enable-seccomp', `--cidr=${uplink.range}`, ...target, uplink.device];
  // As root, the sandbox's unmounts would propagate to the machine's shared mounts, such as /run/netns.
  const confined = gateway.namespace ? ['unshare', '--mount', '--propagation=slave'] : [];
  const [command = '', ...rest] = [...confined, findProgram('slirp4netns') ?? 'slirp4netns', ...args];
  return [{ name: gatewayComponentName, command, args: rest }];
}
