/** Checks that the cluster's address ranges do not overlap the networks that the machine uses. */
import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import {
  type AddressRange,
  isInRange,
  networkOf,
  overlap,
  parseRanges,
  rangeFamily,
  rangeText,
} from '../../lib/ip-address.ts';
import { parseIpv6Routes, parseRoutes } from '../../nodeagent/network/service-route.ts';
import { addressIn } from '../etcd/store-member.ts';
import { type RangeUse, rangeFlags, rangesOf, rangeUses } from '../install/cluster-ranges.ts';
import type { ClusterRanges } from '../plan.ts';
import { type Finding, findingsOf, problemsOr } from './finding.ts';
import type { Host } from './host.ts';

const { ok, warning, failure } = findingsOf('ranges');

export interface Networks {
  /** The addresses that the machine must be able to use. `owner` is who has the address, such as `eth0`. */
  addresses: { address: string; owner: string }[];
  routes: { cidr: string; device: string }[];
}

export interface RangeSetting {
  ranges: ClusterRanges;
  /**
   * Where the ranges come from: `cluster` for an existing cluster. A new cluster has the `default` ranges, or
   * ranges `chosen` with flags.
   */
  origin: 'default' | 'chosen' | 'cluster';
}

const titles: Readonly<Record<RangeUse, string>> = { tasks: 'task range', services: 'Service range' };
/** The number of addresses in a node's subnet. */
const subnetSizes = { 4: 1n << 8n, 6: 1n << 64n };

export async function checkRanges({ machine, known, apiServer }: Host): Promise<Finding[]> {
  if (!machine.server && !machine.ranges) return [];
  const networks = await ownNetworks();
  if (apiServer) networks.addresses.push({ address: addressIn(apiServer.server), owner: 'the API server' });
  const origin = known || apiServer ? 'cluster' : machine.ranges ? 'chosen' : 'default';
  return judgeRanges(networks, { ranges: rangesOf(machine), origin });
}

async function ownNetworks(): Promise<Networks> {
  const read = (file: string) => readFile(`/proc/net/${file}`, 'utf8').catch(() => '');
  const isForeign = (device: string): boolean => !/^(gantry-|lo$|\*$)/.test(device);
  const routes = [...parseRoutes(await read('route')), ...parseIpv6Routes(await read('ipv6_route'))];
  return {
    addresses: Object.entries(networkInterfaces())
      .filter(([device]) => isForeign(device))
      .flatMap(([owner, all = []]) => all.map(({ address }) => ({ address, owner }))),
    // Skip /1 routes as well as the default route, because a VPN often replaces the default route with two /1s.
    routes: routes
      .filter(({ device, bits }) => isForeign(device) && bits > 1)
      .map(({ device, destination, bits }) => ({ device, cidr: `${destination}/${bits}` })),
  };
}

export function judgeRanges(networks: Networks, setting: RangeSetting): Finding[] {
  const { ranges } = setting;
  const problems = rangeUses.flatMap((use) =>
    parseRanges(ranges[use]).flatMap((range) => judgeRange({ use, range }, networks, setting)),
  );
  const message = `tasks (${ranges.tasks}) and Services (${ranges.services}) overlap no network of this machine`;
  return problemsOr(problems, ok(message));
}

function judgeRange(
  { use, range }: { use: RangeUse; range: AddressRange },
  { addresses, routes }: Networks,
  { origin }: RangeSetting,
): Finding[] {
  const subject = `the ${titles[use]} ${rangeText(range)}`;
  const advice =
    origin === 'cluster'
      ? `renumber that network, or create the cluster with another range (gantry server ${rangeFlags[use]})`
      : `choose a free range with ${rangeFlags[use]}`;
  const inside = addresses.filter(({ address }) => isInRange(range, address));
  // A Service can get any address of its range, but the task range fills up from its first subnet.
  const firstSubnet = { base: range.base, size: subnetSizes[rangeFamily(range)] };
  const isCertain = (address: string): boolean =>
    use === 'services' || origin === 'chosen' || isInRange(firstSubnet, address);
  if (inside.length > 0)
    return inside.map(({ address, owner }) =>
      (isCertain(address) ? failure : warning)(
        `${subject} contains ${address}, the address of ${owner}`,
        advice,
      ),
    );
  return routes
    .filter(({ cidr }) => {
      const route = networkOf(cidr);
      // In an existing cluster, the routes within a range lead to the cluster's own nodes.
      return route && overlap(route, range) && (origin !== 'cluster' || route.size > range.size);
    })
    .map(({ cidr, device }) =>
      warning(
        `${subject} overlaps the route to ${cidr} on ${device}, so hosts with addresses in both become unreachable`,
        `if there are such hosts, ${advice}`,
      ),
    );
}
