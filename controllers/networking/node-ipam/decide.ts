/**
 * Allocates a subnet of the cluster CIDR to each node, for its tasks. A node that registers with its own
 * subnet keeps it. An allocated subnet stays with its node for as long as the node exists. Each IP family is
 * handled separately: a node gets one subnet for each family that both the cluster and the node have. Pure
 * functions.
 *
 * The subnets are recorded in a ConfigMap, which all agents use to route traffic. A compromised node must not
 * be able to attract traffic meant for other nodes, so two invariants hold:
 * - Recorded subnets never overlap.
 * - A subnet that a node registered with is recorded only if it lies inside the cluster CIDR.
 */
import { taskNetworksCondition } from '../../../api/kinds/names.ts';
import {
  awaitsRange,
  internalAddress,
  type NodeRange,
  rangeOrNone,
} from '../../../api/kinds/nodes/node-ranges.ts';
import type { Node } from '../../../api/kinds/resources.ts';
import { conditionOf, isConditionTrue } from '../../../api/meta/conditions.ts';
import {
  type AddressRange,
  type Family,
  overlap,
  rangeFamily,
  rangeOfAddress,
  rangeText,
} from '../../../lib/ip-address.ts';
import type { ClusterRange } from './cluster-range.ts';

interface Problem {
  node: Node;
  reason: string;
  message: string;
}

export interface RangePlan {
  /**
   * The subnets to store in the ConfigMap `gantry-node-ranges`, which records the subnets that are allocated
   * to nodes.
   */
  ranges: NodeRange[];
  /** The subnets to write to nodes that have no podCIDR yet, one per IP family. */
  allocated: { node: Node; ranges: string[] }[];
  problems: Problem[];
}

interface FamilyPlan {
  ranges: NodeRange[];
  allocated: Map<Node, string>;
  problems: Problem[];
}

export function decideRanges(
  nodes: readonly Node[],
  recorded: readonly NodeRange[],
  clusters: readonly ClusterRange[],
): RangePlan {
  const first = clusters.map(({ range }) => rangeFamily(range));
  const families = [...new Set<Family>([...first, 4, 6])];
  const plans = families.map((family) =>
    decideFamily({ family, nodes, recorded, cluster: clusters[first.indexOf(family)] }),
  );
  const problems = plans.flatMap((plan) => plan.problems);
  // A node's podCIDRs cannot be extended once they are set. A node therefore gets no subnet until one is
  // available for each of its IP families.
  const lacking = new Set(problems.flatMap(({ node }) => (isWaiting(node) ? [node.metadata.name] : [])));
  const allocated = nodes.flatMap((node) => {
    if (lacking.has(node.metadata.name)) return [];
    const ranges = plans.flatMap((plan) => plan.allocated.get(node) ?? []);
    return ranges.length > 0 ? [{ node, ranges }] : [];
  });
  const withoutMatchingFamily = nodes.filter(
    (node) => isWaiting(node) && first.every((each) => !hasFamily(node, each)),
  );
  return {
    ranges: plans.flatMap(({ ranges }) => ranges.filter(({ node }) => !lacking.has(node))),
    allocated,
    problems: [
      ...problems,
      ...withoutMatchingFamily.map((node) => ({
        node,
        reason: 'CIDRNotAvailable',
        message: `cannot allocate a task subnet: the node has no address in the IP family of ${clusters.map(({ range }) => rangeText(range)).join(' or ')} (the controllers' --cluster-cidr)`,
      })),
    ],
  };
}

interface FamilyView {
  family: Family;
  nodes: readonly Node[];
  recorded: readonly NodeRange[];
  /** The cluster CIDR of this IP family, or undefined if there is none. */
  cluster: ClusterRange | undefined;
}

function decideFamily({ family, nodes, recorded, cluster }: FamilyView): FamilyPlan {
  const ofFamily = (text: string): boolean => {
    const range = rangeOrNone(text);
    return range !== undefined && rangeFamily(range) === family;
  };
  const known = new Map(
    recorded.filter(({ range }) => ofFamily(range)).map(({ node, range }) => [node, range]),
  );
  const plan: FamilyPlan = { ranges: [], allocated: new Map(), problems: [] };
  const taken: { node: string; range: AddressRange }[] = [];
  const take = (node: Node, text: string): void => {
    const [{ name }, range, address] = [node.metadata, rangeOrNone(text), internalAddress(node, family)];
    if (range) taken.push({ node: name, range });
    if (range && address !== undefined) plan.ranges.push({ node: name, range: text, address });
  };

  const newNodes: { node: Node; existingRange: string | undefined }[] = [];
  for (const node of nodes) {
    const range = known.get(node.metadata.name);
    const podCidrs = rangesOf(node);
    const own = podCidrs.find(ofFamily);
    if (range !== undefined && own === range) take(node, range);
    // An earlier reconcile allocated this subnet and recorded it in the ConfigMap of node subnets, but did
    // not write it to the Node. Keep the subnet, because the node's agent may already be using it.
    else if (range !== undefined && podCidrs.length === 0 && wantsRange(node)) {
      take(node, range);
      plan.allocated.set(node, range);
    } else newNodes.push({ node, existingRange: own });
  }
  for (const { node, existingRange } of newNodes) {
    const range = rangeOrNone(existingRange);
    const problem = range && problemOf(range, { cluster, taken, nodes });
    if (problem) plan.problems.push({ node, ...problem });
    else if (range) take(node, rangeText(range));
  }
  if (!cluster) return plan;
  const machines = nodes.flatMap((node) => machineRange(node, family));
  const parts = freeSubnets(cluster, [...taken.map(({ range }) => range), ...machines]);
  for (const { node } of newNodes.filter((each) => isWaiting(each.node) && hasFamily(each.node, family))) {
    const { value: range } = parts.next();
    if (range) {
      take(node, range);
      plan.allocated.set(node, range);
    } else {
      const message = `cannot allocate a task subnet: ${rangeText(cluster.range)} (the controllers' --cluster-cidr) has no free subnets left`;
      plan.problems.push({ node, reason: 'CIDRNotAvailable', message });
    }
  }
  return plan;
}

interface AllocationState {
  cluster: ClusterRange | undefined;
  taken: readonly { node: string; range: AddressRange }[];
  nodes: readonly Node[];
}

/**
 * Validates the subnet that a node specified when it registered. Returns the reason why other nodes must not
 * route to that subnet, or undefined if the subnet is valid.
 */
function problemOf(
  range: AddressRange,
  { cluster, taken, nodes }: AllocationState,
): { reason: string; message: string } | undefined {
  const refuse = (reason: string, why: string) => ({
    reason,
    message: `other nodes will not route traffic to this node's tasks: its subnet ${rangeText(range)} ${why}`,
  });
  if (!cluster)
    return refuse(
      'CIDROutside',
      "belongs to an IP family that the controllers' --cluster-cidr does not include",
    );
  const { range: all } = cluster;
  if (range.base < all.base || range.base + range.size > all.base + all.size)
    return refuse('CIDROutside', `is outside ${rangeText(all)} (the controllers' --cluster-cidr)`);
  const other = taken.find((each) => overlap(each.range, range));
  if (other) return refuse('CIDROverlaps', `overlaps the subnet of node ${other.node}`);
  const machine = nodes.find((node) =>
    machineRange(node, rangeFamily(range)).some((each) => overlap(each, range)),
  );
  return machine && refuse('CIDROverlaps', `contains the address of node ${machine.metadata.name}`);
}

/** Returns the node fields that subnet allocation depends on. */
export function rangeFacts(node: Node): unknown[] {
  return [rangesOf(node), internalAddress(node, 4), internalAddress(node, 6), isWaiting(node)];
}

/** Returns the node's podCIDR and podCIDRs, without duplicates. */
function rangesOf({ spec: { podCIDR, podCIDRs } }: Node): string[] {
  return podCIDR === undefined ? [] : [...new Set([podCIDR, ...(podCIDRs ?? [])])];
}

function hasFamily(node: Node, family: Family): boolean {
  return internalAddress(node, family) !== undefined;
}

function isWaiting({ spec, status }: Node): boolean {
  return (
    spec.podCIDR === undefined &&
    conditionOf(status.conditions, taskNetworksCondition)?.reason === awaitsRange
  );
}

function wantsRange(node: Node): boolean {
  return isWaiting(node) || isConditionTrue(node.status.conditions, taskNetworksCondition);
}

/**
 * Returns the node's internal IP address as a single-address range, so that the address can be excluded from
 * task subnets (podCIDRs). If a node's task subnet contained a machine's address, that node could not reach
 * the machine.
 */
function machineRange(node: Node, family: Family): AddressRange[] {
  const range = rangeOfAddress(internalAddress(node, family) ?? '');
  return range ? [range] : [];
}

/**
 * Yields free subnets, starting after the highest one in use. This order reuses the subnets of deleted nodes
 * last. That is desirable because tasks may still be running on a deleted node.
 */
function* freeSubnets(
  { range, partSize }: ClusterRange,
  taken: readonly AddressRange[],
): Generator<string, undefined> {
  const count = Number(range.size / partSize);
  const partOf = (address: bigint): number => Number((address - range.base) / partSize);
  const used = new Set<number>();
  for (const each of taken.filter((other) => overlap(range, other))) {
    const last = Math.min(count - 1, partOf(each.base + each.size - 1n));
    for (let part = Math.max(0, partOf(each.base)); part <= last; part++) used.add(part);
  }
  const first = used.size === 0 ? 0 : Math.max(...used) + 1;
  for (let step = 0; step < count; step++) {
    const part = (first + step) % count;
    if (!used.has(part)) yield rangeText({ base: range.base + BigInt(part) * partSize, size: partSize });
  }
  return undefined;
}
