/**
 * How tasks of other nodes are reached: straight where the node's address is on a link of this machine, and through the tunnel
 * where there is a router between, which knows nothing of addresses of tasks. Pure: what the kernel has in, commands out.
 *
 * Invariant: only routes with the mark of this agent are changed. Where somebody else leads a node's range, that stays.
 */

import { createHash } from 'node:crypto';
import type { NodeRange } from '../../../api/kinds/nodes/node-ranges.ts';
import {
  type AddressRange,
  type Family,
  isInRange,
  parseRange,
  rangeOfAddress,
} from '../../../lib/ip-address.ts';
import { familyWords, wordsOf } from '../ip-family.ts';

/** As `ip -json route show` tells it, as far as it is read here. */
export interface KernelRoute {
  /** `default`, `10.0.0.0/24` or `10.0.0.1`. */
  dst: string;
  gateway?: string;
  /** Instead of one gateway. */
  nexthops?: readonly unknown[];
  /** Only where it leads nowhere: `blackhole`, `unreachable`, … */
  type?: string;
  dev?: string;
  protocol?: string;
}

/** As `ip -json neighbour show` and `bridge -json fdb show` tell it. */
export interface KernelTunnel {
  neighbours: readonly { dst: string; lladdr?: string }[];
  forwarding: readonly { mac: string; dst?: string }[];
}

export interface Way extends NodeRange {
  isTunnelled: boolean;
}

export type RouteMode = 'auto' | 'vxlan' | 'none';

/** Each IP family has one, between addresses of that family. */
export const tunnelDevices: Readonly<Record<Family, string>> = { 4: 'gantry-vxlan', 6: 'gantry-vxlan6' };

export const tunnelOf = (address: string): string => tunnelDevices[familyWords(address).family];

/** In the field `protocol` of a route, which says who made it; nobody else has this one. */
export const ownProtocol = '77';

/** `others` and `routes` are of one IP family. Nodes that this machine has no way to at all are left out until it has one. */
export function decideWays(
  others: readonly NodeRange[],
  routes: readonly KernelRoute[],
  mode: RouteMode = 'auto',
): Way[] {
  if (mode === 'none') return [];
  const foreign = routes.filter(({ protocol }) => protocol !== ownProtocol);
  const family = familyWords(others[0]?.address ?? '').family;
  const byLength = foreign
    .map((route) => ({ ...route, range: rangeOf(route.dst, family) }))
    .sort((left, right) => (left.range.size < right.range.size ? -1 : 1));
  const led = new Set(foreign.map(({ dst }) => dst));
  return others.flatMap((other) => {
    const towards = byLength.find(({ range }) => isInRange(range, other.address));
    if (!towards || towards.type !== undefined || led.has(other.range)) return [];
    const isRouted = towards.gateway !== undefined || towards.nexthops !== undefined;
    return [{ ...other, isTunnelled: mode === 'vxlan' || isRouted }];
  });
}

/** Lines for `ip -batch`. */
export function routeChanges(ways: readonly Way[], routes: readonly KernelRoute[]): string[] {
  const present = new Map(
    routes.filter(({ protocol }) => protocol === ownProtocol).map((route) => [route.dst, route]),
  );
  const wanted = new Set(ways.map(({ range }) => range));
  return [
    ...[...present.keys()]
      .filter((dst) => !wanted.has(dst))
      .map((dst) => `route delete ${dst} proto ${ownProtocol}`),
    ...ways.flatMap(({ range, address, isTunnelled }) => {
      const { gateway, dev } = present.get(range) ?? {};
      const tunnel = tunnelOf(address);
      if (gateway === address && (dev === tunnel) === isTunnelled) return [];
      const over = isTunnelled ? ` dev ${tunnel} onlink` : '';
      return [`route replace ${range} via ${address}${over} proto ${ownProtocol}`];
    }),
  ];
}

/** Lines for `ip -batch` and `bridge -batch`: which machine has which address in the tunnel, and where it is. */
export function tunnelChanges(
  ways: readonly Way[],
  { neighbours, forwarding }: KernelTunnel,
  tunnel = tunnelDevices[4],
): { ip: string[]; bridge: string[] } {
  const wanted = new Map(
    ways.filter(({ isTunnelled }) => isTunnelled).map(({ address }) => [tunnelMac(address), address]),
  );
  const known = new Set(neighbours.map(({ dst, lladdr }) => `${lladdr} ${dst}`));
  const led = new Set(forwarding.map(({ mac, dst }) => `${mac} ${dst}`));
  const missing = (present: ReadonlySet<string>): [string, string][] =>
    [...wanted].filter(([mac, address]) => !present.has(`${mac} ${address}`));
  const on = `dev ${tunnel}`;
  return {
    ip: [
      ...neighbours
        .filter(({ dst }) => !wanted.has(tunnelMac(dst)))
        .map(({ dst }) => `neighbour delete ${dst} ${on}`),
      ...missing(known).map(
        ([mac, address]) => `neighbour replace ${address} lladdr ${mac} nud permanent ${on}`,
      ),
    ],
    bridge: [
      ...forwarding
        .filter(({ mac, dst }) => dst !== undefined && !wanted.has(mac))
        .map(({ mac, dst }) => `fdb delete ${mac} dst ${dst} ${on} self`),
      ...missing(led).map(([mac, address]) => `fdb replace ${mac} dst ${address} ${on} self permanent`),
    ],
  };
}

/** Of the tunnel's end on the machine with this address, so that nobody has to ask for it. */
export function tunnelMac(address: string): string {
  const isIpv6 = familyWords(address).family === 6;
  const bytes = isIpv6
    ? [...createHash('sha256').update(address).digest().subarray(0, 4)]
    : address.split('.').map(Number);
  return `02:67:${bytes.map((byte) => byte.toString(16).padStart(2, '0')).join(':')}`;
}

function rangeOf(dst: string, family: Family): AddressRange {
  const range = dst === 'default' ? undefined : rangeOfAddress(dst);
  return range ?? parseRange(dst === 'default' ? wordsOf[family].everywhere : dst);
}
