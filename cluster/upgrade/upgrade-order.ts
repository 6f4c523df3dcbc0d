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
 * Sorts the machines into groups for an upgrade to `version`, such as servers, other nodes and nodes that are
 * already upgraded. `servers` lists the servers' addresses. Throws ApiError BadRequest if the upgrade would
 * make a node skip a minor version.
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
