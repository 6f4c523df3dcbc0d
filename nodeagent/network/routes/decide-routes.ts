/**
 * Decides how to route to tasks on other nodes. A node on a local subnet is reached directly. Any other node
 * is reached through a VXLAN tunnel, because the routers in between have no routes to task addresses. The
 * functions are pure: they take the kernel's current state and return the commands to run.
 *
 * Invariant: Gantry marks its routes with its own protocol number, and changes only those routes. If another
 * program has added a route to a node's CIDR, that route is left in place.
 */

import type { NodeRange } from '../../../api/kinds/nodes/node-ranges.ts';
import {
  type AddressRange,
  type Family,
  isInRange,
  parseRange,
  rangeOfAddress,
} from '../../../lib/ip-address.ts';
import { familySyntax, syntaxByFamily } from '../ip-family.ts';
import { localMacOf } from '../local-mac.ts';

/** The fields that Gantry reads from a route in `ip -json route show`. */
export interface KernelRoute {
  /** The destination: `default`, `10.0.0.0/24` or `10.0.0.1`. */
  dst: string;
  gateway?: string;
  /** The next hops of a multipath route, which has no single `gateway`. */
  nexthops?: readonly unknown[];
  /** The route type, such as `blackhole` or `unreachable`. Set only for routes that discard packets. */
  type?: string;
  dev?: string;
  protocol?: string;
}

/**
 * The tunnel's neighbor and forwarding entries, from `ip -json neighbour show` and `bridge -json fdb show`.
 */
export interface KernelTunnel {
  neighbours: readonly { dst: string; lladdr?: string }[];
  forwarding: readonly { mac: string; dst?: string }[];
}

export interface NodeRoute extends NodeRange {
  isTunnelled: boolean;
}

export type RouteMode = 'auto' | 'vxlan' | 'none';

/** The name of the VXLAN device for each IP family. */
export const tunnelDevices: Readonly<Record<Family, string>> = { 4: 'gantry-vxlan', 6: 'gantry-vxlan6' };

export const tunnelOf = (address: string): string => tunnelDevices[familySyntax(address).family];

/** The `protocol` number that marks a route as created by Gantry. */
export const ownProtocol = '77';

/**
 * Decides how this node reaches the tasks on each other node: directly, or through a tunnel. `others` and
 * `routes` must be of the same IP family. Nodes to which this machine has no route are omitted.
 */
export function decideNodeRoutes(
  others: readonly NodeRange[],
  routes: readonly KernelRoute[],
  mode: RouteMode = 'auto',
): NodeRoute[] {
  if (mode === 'none') return [];
  const foreign = routes.filter(({ protocol }) => protocol !== ownProtocol);
  const family = familySyntax(others[0]?.address ?? '').family;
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

/** Returns the `ip -batch` commands that bring the kernel's routes to the desired state. */
export function routeChanges(ways: readonly NodeRoute[], routes: readonly KernelRoute[]): string[] {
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

/**
 * Returns the `ip -batch` and `bridge -batch` commands that update the tunnel device, which carries task
 * traffic to other nodes. The commands maintain its neighbor and forwarding entries for those nodes.
 */
export function tunnelChanges(
  ways: readonly NodeRoute[],
  { neighbours, forwarding }: KernelTunnel,
  tunnel = tunnelDevices[4],
): { ip: string[]; bridge: string[] } {
  const wanted = new Map(
    ways.filter(({ isTunnelled }) => isTunnelled).map(({ address }) => [localMacOf(address), address]),
  );
  const known = new Set(neighbours.map(({ dst, lladdr }) => `${lladdr} ${dst}`));
  const led = new Set(forwarding.map(({ mac, dst }) => `${mac} ${dst}`));
  const missing = (present: ReadonlySet<string>): [string, string][] =>
    [...wanted].filter(([mac, address]) => !present.has(`${mac} ${address}`));
  const on = `dev ${tunnel}`;
  return {
    ip: [
      ...neighbours
        .filter(({ dst }) => !wanted.has(localMacOf(dst)))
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

function rangeOf(dst: string, family: Family): AddressRange {
  const range = dst === 'default' ? undefined : rangeOfAddress(dst);
  return range ?? parseRange(dst === 'default' ? syntaxByFamily[family].everywhere : dst);
}
