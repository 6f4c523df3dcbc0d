/**
 * Maintains a local cluster's routes: each node's default route, routes to the tasks of other nodes, and the
 * host's route to the Service CIDR. The kernel deletes a route when its interface goes down, so the
 * supervisor restores missing routes.
 */

import { readFile } from 'node:fs/promises';
import { defaultServiceCidr } from '../../api/server/reconcilers/kubernetes-service-names.ts';
import { allDone } from '../../lib/all-done.ts';
import type { Logger } from '../../lib/logger.ts';
import { parseIpv6Routes, parseRoutes } from '../../nodeagent/network/service-route.ts';
import { chooseRange, machineRoutes } from './address-ranges.ts';
import type { ClusterRecord } from './cluster-home.ts';
import { type Bridge, ipBatch } from './network.ts';
import { enterHolder } from './rootless/holder.ts';

type Networks = Pick<ClusterRecord, 'bridge' | 'gateway' | 'nodes' | 'serviceRange' | 'agentFlags'>;

interface RouteTable {
  /** The node that this routing table belongs to. Unset for the host's table. */
  node?: { name: string; namespace: string };
  /** Maps each destination to its gateway. */
  gateways: Readonly<Record<string, string>>;
}

/** The IPv4 range from which each node of a local cluster gets its task CIDR. */
export const taskRange = '10.88.0.0/16';

export function taskRangeOf(nodeIndex: number): string {
  return `10.88.${nodeIndex}.0/24`;
}

/** Returns the IPv6 range for the tasks of all nodes, or undefined if the cluster has no IPv6. */
export function ipv6TaskRange({ prefix }: Bridge): string | undefined {
  return prefix && `${prefix}:100::/56`;
}

export function ipv6TaskRangeOf({ prefix }: Bridge, nodeIndex: number): string | undefined {
  return prefix && `${prefix}:${(0x100 + nodeIndex).toString(16)}::/64`;
}

/** Returns the cluster's Service CIDRs: IPv4, plus IPv6 if enabled. */
export function serviceRangesOf({
  bridge,
  serviceRange,
}: Pick<Networks, 'bridge' | 'serviceRange'>): string[] {
  const ipv4 = serviceRange ?? (bridge?.prefix ? defaultServiceCidr : undefined);
  return [...(ipv4 ? [ipv4] : []), ...(bridge?.prefix ? [`${bridge.prefix}:ffff::/112`] : [])];
}

/** Chooses a Service CIDR, from a pool that avoids the default ones of Kubernetes distributions. */
export async function chooseServiceRange(machineName: string): Promise<string | undefined> {
  return chooseRange({ pool: '10.112.0.0/12', bits: 18 }, machineName, await machineRoutes());
}

/** Returns the desired routing tables of the nodes and the host. */
export function routeTables(networks: Networks): RouteTable[] {
  const { bridge, nodes, serviceRange, agentFlags = [] } = networks;
  if (!bridge) return [];
  // Add routes to the nodes' default task CIDRs only if the nodes use those CIDRs. If the user has set the
  // `task-cidr` agent flag, the nodes use other CIDRs, and the node agents set up the routes themselves.
  const hasOwnRanges = !agentFlags.some((flag) => flag.startsWith('task-cidr'));
  const routed = nodes.flatMap(({ networkNamespace: namespace, ...node }) =>
    namespace === undefined ? [] : [{ ...node, namespace }],
  );
  const tables = routed.map(({ name, namespace }): RouteTable => {
    const others = routed.filter((other) => hasOwnRanges && other.name !== name);
    const toTasks = others.flatMap(({ taskCidr, address, secondTaskCidr, secondAddress }) =>
      [
        [taskCidr, address],
        [secondTaskCidr, secondAddress],
      ].filter(([range, gateway]) => range !== undefined && gateway !== undefined),
    );
    return {
      node: { name, namespace },
      gateways: { default: (networks.gateway ?? bridge).address, ...Object.fromEntries(toTasks) },
    };
  });
  const [gatewayNode] = routed;
  const toServices = serviceRangesOf(networks).flatMap((range) => {
    const gateway = range.includes(':') ? gatewayNode?.secondAddress : serviceRange && gatewayNode?.address;
    return gateway ? [[range, gateway]] : [];
  });
  return toServices.length > 0 ? [...tables, { gateways: Object.fromEntries(toServices) }] : tables;
}

/** Adds or replaces all of the cluster's routes. Idempotent. */
export async function ensureRoutes(networks: Networks): Promise<void> {
  await allDone(routeTables(networks).map((table) => putRoutes(table)));
}

async function putRoutes({ node, gateways }: RouteTable, enter: readonly string[] = []): Promise<void> {
  const lines = Object.entries(gateways).map(([to, gateway]) => `route replace ${to} via ${gateway}\n`);
  await ipBatch({ enter, namespace: node?.namespace }, lines.join(''));
}

/**
 * Restores missing routes. A node's routing table is read through the process of its node agent. `pidOf` returns the
 * PID of that agent, or undefined if the agent is not running. `holderPid` is set for a rootless cluster.
 */
export async function restoreRoutes(
  networks: Networks,
  pidOf: (node: string) => number | undefined,
  { holderPid, logger }: { holderPid: number | undefined; logger: Logger },
): Promise<void> {
  for (const table of routeTables(networks)) {
    const pid = table.node ? pidOf(table.node.name) : (holderPid ?? 'self');
    const present = pid === undefined ? [] : await destinationsOf(pid);
    // Check that the interface to the cluster's bridge is up, because routes cannot be added while it is
    // down.
    const hasLink = present.includes(`${networks.bridge?.subnet}.0/24`);
    const missing = Object.keys(table.gateways).filter((to) => !present.includes(to));
    if (!hasLink || missing.length === 0) continue;
    await putRoutes(table, enterHolder(holderPid));
    logger.info({ node: table.node?.name, missing }, 'restored missing routes');
  }
}

async function destinationsOf(pid: number | 'self'): Promise<string[]> {
  const read = (file: string) => readFile(`/proc/${pid}/net/${file}`, 'utf8').catch(() => '');
  const routes = [...parseRoutes(await read('route')), ...parseIpv6Routes(await read('ipv6_route'))];
  return routes.map(({ destination, bits }) => (bits === 0 ? 'default' : `${destination}/${bits}`));
}
