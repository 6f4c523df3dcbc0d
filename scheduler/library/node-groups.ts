/**
 * Autoscaling rules for the scheduler library. They decide how many nodes to add to a node group, and which
 * nodes to remove. The library only returns decisions, and the caller acts on them.
 */
import type { Quantities } from '../../client/framework/offer.ts';
import type { OfferedNode } from './offered-nodes.ts';

type NamedNode = Pick<OfferedNode, 'name' | 'labels'>;

/**
 * A group of identical nodes that is autoscaled to keep some spare nodes ready for new tasks. The settings
 * below call a spare node "idle", which means that it runs no tasks.
 */
export interface NodeGroup {
  name: string;
  /** A node belongs to the group if it has all of these labels. */
  labels: Readonly<Record<string, string>>;
  /**
   * The minimum number of idle nodes. If fewer nodes are idle, nodes are added until the number of idle nodes
   * reaches `maxIdle`.
   */
  minIdle: number;
  /** The maximum number of idle nodes. Idle nodes above this number are removed. */
  maxIdle: number;
  /** The minimum and maximum total number of nodes. They default to 0 and unlimited. */
  minSize?: number;
  maxSize?: number;
  /**
   * The minimum time between scaling decisions, in seconds. Defaults to 300. As an exception, an
   * unschedulable task can trigger a scale-up during this cooldown. Each task can do so only once per
   * cooldown period.
   */
  cooldownSeconds?: number;
  /**
   * The key of a node label over whose values the group's nodes are spread evenly. For example, with the zone
   * label, a scale-down first removes nodes from the zone that has the most idle nodes.
   */
  balancedBy?: string;
  /**
   * The resources that a new node in this group would have. If set, the group can also scale up to fit
   * unschedulable tasks.
   */
  resources?: Quantities;
}

export interface ScalingDecision {
  group: string;
  /** The number of nodes to add. */
  add: number;
  /**
   * The names of the nodes to remove. No tasks are placed on these nodes until the node group's scaling
   * cooldown expires.
   */
  remove: readonly string[];
}

const defaultCooldownSeconds = 300;

export function cooldownMs({ cooldownSeconds = defaultCooldownSeconds }: NodeGroup): number {
  return cooldownSeconds * 1000;
}

export function isOfGroup({ labels: wanted }: NodeGroup, { labels }: Pick<OfferedNode, 'labels'>): boolean {
  return Object.entries(wanted).every(([key, value]) => labels[key] === value);
}

/** The current state of a node group, as input to a scaling decision. */
export interface GroupState {
  /** The number of nodes in the group, excluding nodes already chosen for removal. */
  size: number;
  idle: readonly NamedNode[];
  /** The number of nodes that must be added to the group so that the unschedulable tasks can run. */
  shortfall: number;
  isCoolingDown: boolean;
}

/** Decides how to scale the group. Returns undefined if no change is needed. */
export function decideGroup(group: NodeGroup, state: GroupState): ScalingDecision | undefined {
  const { name, minIdle, maxIdle, minSize = 0, maxSize = Number.POSITIVE_INFINITY } = group;
  const { size, idle, shortfall, isCoolingDown } = state;
  const forIdle = idle.length < minIdle ? maxIdle - idle.length : 0;
  const byRule = isCoolingDown ? 0 : Math.max(forIdle, minSize - size);
  const add = Math.min(Math.max(byRule, shortfall), maxSize - size);
  if (add > 0) return { group: name, add, remove: [] };
  const excess = isCoolingDown ? 0 : Math.min(idle.length - maxIdle, size - minSize);
  if (excess <= 0) return undefined;
  return { group: name, add: 0, remove: leaving(idle, excess, group.balancedBy) };
}

/**
 * Picks `count` idle nodes to remove in a scale-down, so that the remaining idle nodes are spread evenly over
 * the values of `label`. For example, with a zone label, each pick comes from the zone that has the most idle
 * nodes left. Without a label, the nodes whose names sort last are picked.
 */
function leaving(idle: readonly NamedNode[], count: number, label: string | undefined): string[] {
  const domains = new Map<string, string[]>();
  for (const { name, labels } of idle) {
    const value = label === undefined ? '' : (labels[label] ?? '');
    domains.set(value, [...(domains.get(value) ?? []), name].sort());
  }
  const gone: string[] = [];
  while (gone.length < count) {
    const [fullest] = [...domains.values()].sort((left, right) => right.length - left.length);
    const name = fullest?.pop();
    if (name === undefined) break;
    gone.push(name);
  }
  return gone;
}
