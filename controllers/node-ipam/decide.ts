/**
 * Which node has which part of the cluster's addresses for its tasks. Pure. A node that brings a range of its own keeps it,
 * and one that was allotted a part keeps that for as long as there is the node. The families of addresses are decided on one by one:
 * a node gets a part of each that the cluster and itself have addresses of.
 *
 * Invariant: no two ranges on record overlap, and none that a node brings lies outside of the cluster's. All agents send there
 * what is for these addresses, and a stolen node must not get what is for others.
 */
import { taskNetworksCondition } from '../../api/kinds/names.ts';
import {
  awaitsRange,
  internalAddress,
  type NodeRange,
  rangeOrNone,
} from '../../api/kinds/nodes/node-ranges.ts';
import type { Node } from '../../api/kinds/resources.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import {
  type AddressRange,
  type Family,
  overlap,
  rangeFamily,
  rangeOfAddress,
  rangeText,
} from '../../lib/ip-address.ts';
import type { ClusterRange } from './cluster-range.ts';

interface Problem {
  node: Node;
  reason: string;
  message: string;
}

export interface RangePlan {
  /** For the record. */
  ranges: NodeRange[];
  /** For nodes that do not know theirs yet: one of each family. */
  allotted: { node: Node; ranges: string[] }[];
  problems: Problem[];
}

interface FamilyPlan {
  ranges: NodeRange[];
  allotted: Map<Node, string>;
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
  // What a node has is not extended later: it waits until it can have all.
  const lacking = new Set(problems.flatMap(({ node }) => (isWaiting(node) ? [node.metadata.name] : [])));
  const allotted = nodes.flatMap((node) => {
    if (lacking.has(node.metadata.name)) return [];
    const ranges = plans.flatMap((plan) => plan.allotted.get(node) ?? []);
    return ranges.length > 0 ? [{ node, ranges }] : [];
  });
  const strangers = nodes.filter((node) => isWaiting(node) && first.every((each) => !hasFamily(node, each)));
  return {
    ranges: plans.flatMap(({ ranges }) => ranges.filter(({ node }) => !lacking.has(node))),
    allotted,
    problems: [
      ...problems,
      ...strangers.map((node) => ({
        node,
        reason: 'CIDRNotAvailable',
        message: `the node has no address of the family of ${clusters.map(({ range }) => rangeText(range)).join(' or ')} (--cluster-cidr of the controllers)`,
      })),
    ],
  };
}

interface FamilyView {
  family: Family;
  nodes: readonly Node[];
  recorded: readonly NodeRange[];
  /** Absent: the controllers have no addresses of this family. */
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
  const plan: FamilyPlan = { ranges: [], allotted: new Map(), problems: [] };
  const taken: { node: string; range: AddressRange }[] = [];
  const take = (node: Node, text: string): void => {
    const [{ name }, range, address] = [node.metadata, rangeOrNone(text), internalAddress(node, family)];
    if (range) taken.push({ node: name, range });
    if (range && address !== undefined) plan.ranges.push({ node: name, range: text, address });
  };

  const newcomers: { node: Node; brought: string | undefined }[] = [];
  for (const node of nodes) {
    const range = known.get(node.metadata.name);
    const said = rangesOf(node);
    const own = said.find(ofFamily);
    if (range !== undefined && own === range) take(node, range);
    // Recorded by somebody who did not come to tell the node; its agent may use it already.
    else if (range !== undefined && said.length === 0 && wantsRange(node)) {
      take(node, range);
      plan.allotted.set(node, range);
    } else newcomers.push({ node, brought: own });
  }
  for (const { node, brought } of newcomers) {
    const range = rangeOrNone(brought);
    const problem = range && problemOf(range, { cluster, taken, nodes });
    if (problem) plan.problems.push({ node, ...problem });
    else if (range) take(node, rangeText(range));
  }
  if (!cluster) return plan;
  const machines = nodes.flatMap((node) => machineRange(node, family));
  const parts = freeParts(cluster, [...taken.map(({ range }) => range), ...machines]);
  for (const { node } of newcomers.filter((each) => isWaiting(each.node) && hasFamily(each.node, family))) {
    const { value: range } = parts.next();
    if (range) {
      take(node, range);
      plan.allotted.set(node, range);
    } else {
      const message = `no addresses are left for its tasks in ${rangeText(cluster.range)} (--cluster-cidr of the controllers)`;
      plan.problems.push({ node, reason: 'CIDRNotAvailable', message });
    }
  }
  return plan;
}

interface Surroundings {
  cluster: ClusterRange | undefined;
  taken: readonly { node: string; range: AddressRange }[];
  nodes: readonly Node[];
}

/** Why nobody is sent there whose packets are for this range, which a node brings. */
function problemOf(
  range: AddressRange,
  { cluster, taken, nodes }: Surroundings,
): { reason: string; message: string } | undefined {
  const refuse = (reason: string, why: string) => ({
    reason,
    message: `agents make no routes to its tasks: ${rangeText(range)} ${why}`,
  });
  if (!cluster)
    return refuse('CIDROutside', 'is of a family that --cluster-cidr of the controllers does not have');
  const { range: all } = cluster;
  if (range.base < all.base || range.base + range.size > all.base + all.size)
    return refuse('CIDROutside', `is not in ${rangeText(all)} (--cluster-cidr of the controllers)`);
  const other = taken.find((each) => overlap(each.range, range));
  if (other) return refuse('CIDROverlaps', `overlaps the addresses of node ${other.node}`);
  const machine = nodes.find((node) =>
    machineRange(node, rangeFamily(range)).some((each) => overlap(each, range)),
  );
  return machine && refuse('CIDROverlaps', `has the address of machine ${machine.metadata.name} in it`);
}

/** What of a node the decision looks at. */
export function rangeFacts(node: Node): unknown[] {
  return [rangesOf(node), internalAddress(node, 4), internalAddress(node, 6), isWaiting(node)];
}

/** What the Node says that its tasks have. */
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

/** The machine's own address: a part that has it would take that machine's neighbours from the node that has the part. */
function machineRange(node: Node, family: Family): AddressRange[] {
  const range = rangeOfAddress(internalAddress(node, family) ?? '');
  return range ? [range] : [];
}

/** Behind the last that is taken first: what a node had that is gone comes last, as its tasks may still run there. */
function* freeParts(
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
