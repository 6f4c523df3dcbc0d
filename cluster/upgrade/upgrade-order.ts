/** Determines which machines to upgrade, and in which order: servers first, one at a time. Pure functions. */

import type { Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { isOlder } from '../../lib/versions.ts';

export interface UpgradeOrder {
  servers: Node[];
  others: Node[];
  /** Nodes that already run the target build. */
  done: Node[];
  /** Nodes that are not Ready, and are therefore skipped. */
  lost: Node[];
  /** Nodes that are skipped, because they or a server need the release archive of another architecture. */
  foreign: Node[];
  /** The oldest version among the nodes to upgrade, such as `0.1.0`. */
  from?: string;
  /** The addresses of servers without a node agent, which cannot be upgraded remotely. */
  serversWithoutAgent: string[];
}

export interface UpgradeTarget {
  /** The addresses of the control plane servers. */
  servers: readonly string[];
  version: string;
  /** The architecture of the release's engines. A build without engines runs on any. */
  architecture?: string | undefined;
  /** The names of the nodes that run the build, but not yet its engines. */
  unfinished?: ReadonlySet<string>;
}

/**
 * Plans the order of an upgrade to `version` by dividing the machines into groups, such as control plane
 * servers, other nodes, and already upgraded nodes. Throws ApiError BadRequest if a node would take too large a
 * step, or would be upgraded before a server.
 */
export function upgradeOrder(
  nodes: readonly Node[],
  { servers, version, architecture, unfinished }: UpgradeTarget,
): UpgradeOrder {
  const [, build = ''] = version.split('+');
  const real = nodes.filter(({ status }) => status.daemonEndpoints !== undefined);
  const order: UpgradeOrder = {
    servers: [],
    others: [],
    done: [],
    lost: [],
    foreign: [],
    serversWithoutAgent: [],
  };
  for (const node of real) {
    if (agentVersion(node).endsWith(`+${build}`) && !unfinished?.has(node.metadata.name))
      order.done.push(node);
    else if (!isConditionTrue(node.status.conditions, 'Ready')) order.lost.push(node);
    else if (architecture !== undefined && node.status.nodeInfo?.architecture !== architecture)
      order.foreign.push(node);
    else {
      checkVersionSkew(node, version);
      const runs = gantryVersionOf(node);
      if (order.from === undefined || isOlder(runs, order.from)) order.from = runs;
      order[servers.includes(addressOf(node)) ? 'servers' : 'others'].push(node);
    }
  }
  const server = order.foreign.find((node) => servers.includes(addressOf(node)));
  if (server && order.servers.length === 0)
    throw new ApiError(
      'BadRequest',
      `server ${server.metadata.name} is ${server.status.nodeInfo?.architecture}, and this release is for ${architecture}; upgrade the servers first, with the archive for their architecture`,
    );
  // The other nodes wait until the second archive has upgraded the remaining servers.
  if (server) order.foreign.push(...order.others.splice(0));
  order.serversWithoutAgent = servers.filter((address) => !real.some((node) => addressOf(node) === address));
  return order;
}

function checkVersionSkew(node: Node, version: string): void {
  const runs = gantryVersionOf(node);
  const [[major, minor], [wantedMajor, wantedMinor]] = [runs, version].map((text) =>
    text.split('.').map((part) => Number.parseInt(part, 10)),
  ) as [[number, number], [number, number]];
  if (major === wantedMajor && wantedMinor <= minor + 2 && wantedMinor >= minor - 1) return;
  throw new ApiError(
    'BadRequest',
    `node ${node.metadata.name} runs ${runs}: reach ${version} in steps of at most two minor versions up, or one down, because the old and new versions must work together during the upgrade`,
  );
}

const agentVersion = ({ status }: Node): string => status.nodeInfo?.kubeletVersion ?? '';

const gantryVersionOf = (node: Node): string => /gantry\.([\d.]+)/.exec(agentVersion(node))?.[1] ?? '';

function addressOf({ status }: Node): string {
  return status.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? '';
}
