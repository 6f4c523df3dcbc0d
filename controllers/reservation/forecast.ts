/**
 * Whether the cell will have room for a reservation at a time, and if not, when: by what nodes have and pools can fetch, who may be
 * displaced, and which tasks have a deadline. An upper bound, as affinity to other tasks is left out. Pure.
 */

import { templateNode, templateResources } from '../../api/kinds/autoscaling/pool-template.ts';
import { deadlineOf } from '../../api/kinds/jobs/job-state.ts';
import type { Taint } from '../../api/kinds/nodes/node.ts';
import { poolLabel } from '../../api/kinds/nodes/node-labels.ts';
import { matchesNodeTerms, tolerates } from '../../api/kinds/nodes/node-match.ts';
import type { Job, Node, NodePool, Reservation, Task } from '../../api/kinds/resources.ts';
import { isWorthMachines, victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { addAmounts, formatAmount, type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';

export interface CellView {
  nodes: readonly Node[];
  pools: readonly NodePool[];
  /** As passingNodes names them. */
  passing: ReadonlySet<string>;
  /** Those that hold something of a node, by its name; units of the reservation itself left out. */
  tasksOn: (node: string) => readonly Task[];
  /** When a task ends at the latest. */
  endOf: (task: Task) => number;
}

/** What it is about: so many units of one size, on such nodes, displacing what is below this priority. */
export interface Wish {
  spec: Reservation['spec'];
  priority: number;
}

export interface Forecast {
  /** Units that there is room for at the time, with the machines that pools can fetch. */
  count: number;
  /** Of these, those on nodes that are there whether or not anybody needs them. */
  standing: number;
  /** Units that an empty cell would have room for. */
  most: number;
  /** Why that is so few, where the size of the cell is not all of it. */
  lack: string | undefined;
  /** The first time from then on at which all fit; undefined: none is known. */
  earliestMs: number | undefined;
  /** Those whose machines would hold a unit. */
  pools: readonly NodePool[];
}

interface Room {
  amounts: ResourceAmounts;
  staying: readonly Task[];
  /** So many machines are like that. */
  machines: number;
  isStanding: boolean;
}

export function forecast(wish: Wish, cell: CellView, atMs: number): Forecast {
  const size = resourceAmounts(wish.spec.resources);
  const pools = isWorthMachines(wish.priority) ? cell.pools.filter((pool) => suits(wish, pool)) : [];
  const rooms = [...roomsOfNodes(wish, cell), ...pools.map((pool) => roomToFetch(pool, cell.nodes))];
  const takenAt = (tasks: readonly Task[], ms: number): ResourceAmounts => {
    const taken: ResourceAmounts = {};
    for (const task of tasks) if (cell.endOf(task) > ms) addAmounts(taken, taskRequests(task.spec));
    return taken;
  };
  const countAt = (ms: number, among: readonly Room[] = rooms): number =>
    among.reduce((sum, room) => sum + room.machines * fits(size, room.amounts, takenAt(room.staying, ms)), 0);
  const ends = rooms
    .flatMap(({ staying }) => staying.map(cell.endOf))
    .filter((ms) => ms > atMs && Number.isFinite(ms));
  const times = [atMs, ...[...new Set(ends)].sort((left, right) => left - right)];
  const standing = rooms.filter(({ isStanding }) => isStanding);
  return {
    count: countAt(atMs),
    standing: countAt(atMs, standing),
    most: countAt(Number.POSITIVE_INFINITY),
    lack: lackOf(wish, rooms, cell.nodes),
    earliestMs: firstOf(times, (ms) => countAt(ms) >= wish.spec.count),
    pools: pools.filter(({ spec }) => fits(size, resourceAmounts(templateResources(spec.template)), {}) > 0),
  };
}

function roomsOfNodes(wish: Wish, { nodes, tasksOn, passing }: CellView): Room[] {
  const limit = victimLimit(wish.priority);
  const isFetchedFor = isWorthMachines(wish.priority);
  return nodes
    .filter((node) => isOpen(node) && isSuitable(wish.spec, node))
    .map(({ metadata: { name }, status }) => ({
      amounts: resourceAmounts(status.allocatable),
      staying: tasksOn(name).filter((task) => staysFor(task, limit)),
      machines: 1,
      isStanding: !(isFetchedFor && passing.has(name)),
    }));
}

function suits({ spec }: Wish, pool: NodePool): boolean {
  const { deletionTimestamp, name } = pool.metadata;
  return deletionTimestamp === undefined && pool.spec.max > 0 && isSuitable(spec, templateNode(pool, name));
}

/** A machine that is starting, leaving or dead counts as one to come: it is ready soon, or makes way for another. */
function roomToFetch({ metadata, spec }: NodePool, nodes: readonly Node[]): Room {
  const there = nodes.filter((node) => node.metadata.labels?.[poolLabel] === metadata.name && isOpen(node));
  const amounts = resourceAmounts(templateResources(spec.template));
  return { amounts, staying: [], machines: Math.max(0, spec.max - there.length), isStanding: false };
}

/** Names of the nodes that pools have beyond their `min`, the youngest: they go when nobody needs them. */
export function passingNodes(nodes: readonly Node[], pools: readonly NodePool[]): Set<string> {
  const ageOf = ({ metadata }: Node): string => `${metadata.creationTimestamp} ${metadata.name}`;
  const passing = pools.flatMap(({ metadata, spec }) =>
    nodes
      .filter((node) => node.metadata.labels?.[poolLabel] === metadata.name)
      .sort((left, right) => (ageOf(left) < ageOf(right) ? -1 : 1))
      .slice(spec.min),
  );
  return new Set(passing.map(({ metadata }) => metadata.name));
}

function lackOf({ spec }: Wish, rooms: readonly Room[], nodes: readonly Node[]): string | undefined {
  const closed = nodes.filter((node) => !isOpen(node) && admits(spec, node)).length;
  if (closed > 0) return `${closed} ${closed === 1 ? 'node is' : 'nodes are'} cordoned or not ready`;
  if (rooms.length === 0)
    return nodes.length === 0 ? undefined : 'no node suits its nodeSelector, affinity and tolerations';
  for (const [name, amount] of Object.entries(resourceAmounts(spec.resources))) {
    const largest = rooms.reduce((most, { amounts }) => Math.max(most, amounts[name] ?? 0), 0);
    if (largest === 0) return `no node has any ${name}`;
    if (largest < amount)
      return `a unit is on one node, and the largest has ${name} ${formatAmount(name, largest)}`;
  }
  return undefined;
}

/** Cordoned nodes and silent ones are not counted on. */
function isOpen({ spec, status }: Node): boolean {
  return !spec.unschedulable && isConditionTrue(status.conditions, 'Ready');
}

function isSuitable(wish: Wish['spec'], node: Node): boolean {
  const { tolerations = [] } = wish;
  const isBorne = (taint: Taint): boolean =>
    taint.effect === 'PreferNoSchedule' || tolerates(tolerations, taint);
  return admits(wish, node) && (node.spec.taints ?? []).every(isBorne);
}

/** By its name and labels. */
function admits({ nodeSelector = {}, affinity }: Wish['spec'], { metadata }: Node): boolean {
  const { name, labels = {} } = metadata;
  const terms = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  return (
    Object.entries(nodeSelector).every(([key, value]) => labels[key] === value) &&
    (terms === undefined || matchesNodeTerms(terms, name, labels))
  );
}

/** Lent room is nobody's: who has it goes when it is wanted. */
function staysFor({ spec, status }: Task, limit: number): boolean {
  return !isTerminal(status.phase) && (spec.priority ?? 0) >= limit && !spec.lent && spec.unit === undefined;
}

/** When the task ends at the latest, by its own deadline or its job's; infinite when nobody knows. */
export function endOf({ spec, status }: Task, job: Job | undefined): number {
  const { activeDeadlineSeconds } = spec;
  const startedMs = Date.parse(status.startTime ?? '');
  const ownMs =
    activeDeadlineSeconds === undefined || Number.isNaN(startedMs)
      ? Number.POSITIVE_INFINITY
      : startedMs + activeDeadlineSeconds * 1000;
  return Math.min(ownMs, (job && deadlineOf(job)) ?? Number.POSITIVE_INFINITY);
}

function fits(size: ResourceAmounts, room: ResourceAmounts, taken: ResourceAmounts): number {
  const counts = Object.entries(size).map(([name, amount]) =>
    Math.floor(((room[name] ?? 0) - (taken[name] ?? 0)) / amount),
  );
  return Math.max(0, Math.min(...counts));
}

/** Room only grows with time, as tasks end: half of the times at a step. */
function firstOf(times: readonly number[], holds: (ms: number) => boolean): number | undefined {
  let [low, high] = [0, times.length];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (holds(times[middle]!)) high = middle;
    else low = middle + 1;
  }
  return times[low];
}
