/** Determines which machines to upgrade, and in which order: servers first, one at a time. Pure functions. */
import type { Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';

export interface UpgradeOrder {
  servers: Node[];
  others: Node[];
  /** Nodes that already run the target build. */
  done: Node[];
  /** Nodes that are not Ready, and are therefore skipped. */
  lost: Node[];
  /** The addresses of servers without a node agent, which cannot be upgraded remotely. */
  serversWithoutAgent: string[];
}

/**
 * Plans the order of an upgrade to `version` by dividing the machines into groups, such as control plane
 * servers, other nodes, and already upgraded nodes. `servers` lists the addresses of the control plane
 * servers. Throws ApiError BadRequest if a node would skip a minor version.
 */
export function upgradeOrder(
  nodes: readonly Node[],
  { servers, version }: { servers: readonly string[]; version: string },
): UpgradeOrder {
  const [, build = ''] = version.split('+');
  const real = nodes.filter(({ status }) => status.daemonEndpoints !== undefined);
  const order: UpgradeOrder = { servers: [], others: [], done: [], lost: [], serversWithoutAgent: [] };
  for (const node of real) {
    if (agentVersion(node).endsWith(`+${build}`)) order.done.push(node);
    else if (!isConditionTrue(node.status.conditions, 'Ready')) order.lost.push(node);
    else {
      checkVersionSkew(node, version);
      order[servers.includes(addressOf(node)) ? 'servers' : 'others'].push(node);
    }
  }
  order.serversWithoutAgent = servers.filter((address) => !real.some((node) => addressOf(node) === address));
  return order;
}

function checkVersionSkew(node: Node, version: string): void {
  const [, runs = ''] = /gantry\.([\d.]+)/.exec(agentVersion(node)) ?? [];
  const [[major, minor], [wantedMajor, wantedMinor]] = [runs, version].map((text) =>
    text.split('.').map((part) => Number.parseInt(part, 10)),
  ) as [[number, number], [number, number]];
  if (major === wantedMajor && Math.abs(minor - wantedMinor) <= 1) return;
  throw new ApiError(
    'BadRequest',
    `node ${node.metadata.name} runs ${runs}: upgrade to ${version} one minor version at a time, because the old and new versions must work together during the upgrade`,
  );
}

const agentVersion = ({ status }: Node): string => status.nodeInfo?.kubeletVersion ?? '';

function addressOf({ status }: Node): string {
  return status.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? '';
}
