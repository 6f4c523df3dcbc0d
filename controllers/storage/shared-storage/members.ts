/** Decides which nodes hold shared data, and which three run the monitors. Pure functions. */
import { poolLabel } from '../../../api/kinds/nodes/node-labels.ts';
import type { Node } from '../../../api/kinds/resources.ts';
import {
  copies,
  isExcluded,
  type Monitor,
  type SharedStatus,
  sharedVolumeType,
} from '../../../api/kinds/storage/shared-storage.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { sha256Hex } from '../../../lib/sha256.ts';

const digest = (text: string): string => sha256Hex(text, 6);

/** Returns a form of the node's name that fits into the name of a job. */
export function shortName(node: string): string {
  return /^[a-z0-9-]{1,24}$/.test(node) ? node : `${node.slice(0, 18).replaceAll('.', '-')}-${digest(node)}`;
}

export function addressOf({ status }: Node): string | undefined {
  return status.addresses?.find(({ type }) => type === 'InternalIP')?.address;
}

/** Returns why the node cannot start to hold shared data, as a phrase that follows its name, or undefined. */
export function exclusionReason(node: Node): string | undefined {
  const { metadata, spec, status } = node;
  if (isExcluded(node)) return 'is excluded by its label';
  if (metadata.labels?.[poolLabel] !== undefined) return 'belongs to a node pool';
  if (status.volumeDirectory === undefined || addressOf(node) === undefined)
    return 'does not support persistent volumes';
  if (!isConditionTrue(status.conditions, 'Ready')) return 'is not ready';
  if (spec.unschedulable) return 'is cordoned';
  if (spec.taints?.some(({ effect }) => effect !== 'PreferNoSchedule')) return 'is tainted';
  // Every agent that can mount volumes lists at least one type.
  if (!status.volumeTypes?.length)
    return 'cannot mount volumes; its agent must run as root, with a container runtime';
  return status.volumeTypes.includes(sharedVolumeType)
    ? undefined
    : "lacks Ceph; run 'gantry storage install' on it";
}

/**
 * Returns whether the node should hold data. A node that holds data keeps it when the node fails or is cordoned. A
 * node that is excluded by its label keeps its data until Ceph has moved the data away.
 */
export function holdsData(
  node: Node,
  { isMember, status }: { isMember: boolean; status: SharedStatus | undefined },
): boolean {
  if (!isMember) return exclusionReason(node) === undefined;
  if (!isExcluded(node) || !status) return true;
  const { state = 'Empty' } = status.nodes.find(({ name }) => name === node.metadata.name) ?? {};
  return state === 'Down' ? status.isDegraded : state !== 'Empty';
}

function monitorOn(node: Node): Monitor {
  const { name } = node.metadata;
  const address = addressOf(node) ?? '';
  // Ceph refuses some daemon names that start with a digit.
  return { id: `node-${shortName(name)}-${digest(address)}`, node: name, address };
}

function candidates(nodes: readonly Node[]): Monitor[] {
  return nodes
    .filter((node) => exclusionReason(node) === undefined)
    .map(monitorOn)
    .sort((a, b) => (a.node < b.node ? -1 : 1));
}

/** Returns the monitors of a new cluster. There are fewer than three if too few nodes qualify. */
export function firstMonitors(nodes: readonly Node[]): Monitor[] {
  return candidates(nodes).slice(0, copies);
}

/**
 * Replaces a monitor whose node was deleted, was excluded or has a new address, but only while both other monitors
 * are in the quorum. Otherwise the old monitor may be the only way to regain a quorum.
 */
export function nextMonitors(
  monitors: readonly Monitor[],
  nodes: readonly Node[],
  status: SharedStatus | undefined,
): Monitor[] {
  const isLost = ({ node: name, address }: Monitor): boolean =>
    !nodes.some((node) => node.metadata.name === name && !isExcluded(node) && addressOf(node) === address);
  for (const lost of monitors.filter(isLost)) {
    const others = monitors.filter((monitor) => monitor !== lost);
    const next = candidates(nodes).find(({ node }) => others.every((other) => other.node !== node));
    if (next && others.every(({ id }) => status?.quorum.includes(id))) return [...others, next];
  }
  return [...monitors];
}
