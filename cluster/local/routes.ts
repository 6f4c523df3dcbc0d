/**
 * The routes of a local cluster: out of each node's network, to the tasks of the other nodes, and from this machine to the
 * addresses of services. The kernel drops a route with the link it goes over, and nobody else would make it again: the
 * supervisor looks after them.
 */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { defaultServiceCidr } from '../../api/server/reconcilers/kubernetes-service-names.ts';
import type { Clock } from '../../lib/clock.ts';
import { parseRange, rangeText } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { parseIpv6Routes, parseRoutes } from '../../nodeagent/network/service-route.ts';
import type { ClusterRecord } from './cluster-home.ts';
import { type Bridge, ipBatch } from './network.ts';

type Networks = Pick<ClusterRecord, 'bridge' | 'nodes' | 'serviceRange' | 'agentFlags'>;

interface RouteTable {
  /** Whose routes they are; absent: this machine's. */
  node?: { name: string; namespace: string };
  /** By destination: the gateway. */
  gateways: Readonly<Record<string, string>>;
}

const checkEveryMs = 5_000;

/** Of the tasks of all nodes of a local cluster. */
export const taskRange = '10.88.0.0/16';

export function taskRangeOf(nodeIndex: number): string {
  return `10.88.${nodeIndex}.0/24`;
}

/** The same for their IPv6 addresses. */
export function ipv6TaskRange({ prefix }: Bridge): string | undefined {
  return prefix && `${prefix}:100::/56`;
}

export function ipv6TaskRangeOf({ prefix }: Bridge, nodeIndex: number): string | undefined {
  return prefix && `${prefix}:${(0x100 + nodeIndex).toString(16)}::/64`;
}

/** Of services: one, or also one of IPv6. */
export function serviceRangesOf({
  bridge,
  serviceRange,
}: Pick<Networks, 'bridge' | 'serviceRange'>): string[] {
  const ipv4 = serviceRange ?? (bridge?.prefix ? defaultServiceCidr : undefined);
  return [...(ipv4 ? [ipv4] : []), ...(bridge?.prefix ? [`${bridge.prefix}:ffff::/112`] : [])];
}

/** Ranges for services are taken from here: no Kubernetes has its own there by default. */
const servicePool = parseRange('10.112.0.0/12');
const serviceBits = 18;

/** One that no route of this machine covers; the same cluster tries the same one first. */
export async function chooseServiceRange(machineName: string): Promise<string | undefined> {
  const taken = new Set(await destinationsOf('self'));
  const size = 1n << BigInt(32 - serviceBits);
  const count = Number(servicePool.size / size);
  const first = createHash('sha256').update(machineName).digest().readUInt16BE(0);
  const ranges = Array.from({ length: count }, (_, step) =>
    rangeText({ base: servicePool.base + BigInt((first + step) % count) * size, size }),
  );
  return ranges.find((range) => !taken.has(range));
}

/** What should be there. */
export function routeTables(networks: Networks): RouteTable[] {
  const { bridge, nodes, serviceRange, agentFlags = [] } = networks;
  if (!bridge) return [];
  // Where agents were told of other ranges, they know the ways to them, and these here would lead elsewhere.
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
      gateways: { default: bridge.address, ...Object.fromEntries(toTasks) },
    };
  });
  const [door] = routed;
  const toServices = serviceRangesOf(networks).flatMap((range) => {
    const gateway = range.includes(':') ? door?.secondAddress : serviceRange && door?.address;
    return gateway ? [[range, gateway]] : [];
  });
  return toServices.length > 0 ? [...tables, { gateways: Object.fromEntries(toServices) }] : tables;
}

/** Repeatable. */
export async function ensureRoutes(networks: Networks): Promise<void> {
  for (const table of routeTables(networks)) await putRoutes(table);
}

async function putRoutes({ node, gateways }: RouteTable): Promise<void> {
  const lines = Object.entries(gateways).map(([to, gateway]) => `route replace ${to} via ${gateway}\n`);
  await ipBatch(node ? ['-n', node.namespace] : [], lines.join(''));
}

/** `pidOf` a node's agent, whose network is the node's; undefined while none runs. */
export function keepRoutes(
  networks: () => Promise<Networks | undefined>,
  pidOf: (node: string) => number | undefined,
  { clock, logger }: { clock: Clock; logger: Logger },
): Loop {
  const step = async (): Promise<void> => {
    const record = await networks();
    for (const table of record ? routeTables(record) : []) {
      const pid = table.node ? pidOf(table.node.name) : 'self';
      const present = pid === undefined ? [] : await destinationsOf(pid);
      // Without its link there is nothing to go over.
      const hasLink = present.includes(`${record?.bridge?.subnet}.0/24`);
      const missing = Object.keys(table.gateways).filter((to) => !present.includes(to));
      if (!hasLink || missing.length === 0) continue;
      await putRoutes(table);
      logger.info({ node: table.node?.name, missing }, 'routes were gone, and are back');
    }
  };
  return new Loop({ name: 'keep routes', step, intervalMs: checkEveryMs, clock, logger });
}

async function destinationsOf(pid: number | 'self'): Promise<string[]> {
  const read = (file: string) => readFile(`/proc/${pid}/net/${file}`, 'utf8').catch(() => '');
  const routes = [...parseRoutes(await read('route')), ...parseIpv6Routes(await read('ipv6_route'))];
  return routes.map(({ destination, bits }) => (bits === 0 ? 'default' : `${destination}/${bits}`));
}
