/**
 * Places a gang, which is a group of tasks that must be scheduled together. Members are placed one at a time,
 * taking earlier placements into account. If too few fit, all placements are rolled back. The scheduler first
 * tries to fit the gang in one rack, then in one zone, then in the whole cluster. No capacity is held between
 * attempts, so two gangs cannot deadlock by each holding half of the cluster.
 *
 * Invariant: an attempt either places at least the required number of members (`needed`) or leaves the
 * cluster state unchanged.
 */
import type { ClusterState } from './cluster-state.ts';
import type { Explanation, RejectedNodes } from './core/explain.ts';
import { type Domain, emptyClusterCapacity, gangDomains, withinDomain } from './core/gang-domains.ts';
import type { Preemption } from './core/preemption-index.ts';
import type { Decision } from './core/schedule.ts';
import type { SchedulingTask } from './core/snapshot/scheduling-task.ts';
import type { Snapshot } from './core/snapshot/snapshot.ts';

export interface GangTools {
  state: ClusterState;
  /** Runs the scheduler's normal scheduling algorithm for a single task. */
  schedule(task: SchedulingTask): Decision;
  /** Finds tasks to preempt so that this task fits. Returns undefined if preemption cannot help. */
  preempt(task: SchedulingTask): Preemption | undefined;
  addHold(task: SchedulingTask, preemption: Preemption): void;
}

/**
 * The pending members of a gang, in queue order. At least `needed` of them must be placed together, or none
 * is.
 */
export interface WaitingGang {
  members: readonly SchedulingTask[];
  needed: number;
}

/** The placement of each gang member, by task UID. */
export type GangPlaces<Place> = ReadonlyMap<string, Place>;

export type GangDecision = { places: GangPlaces<string> } | { places: undefined; explanation: Explanation };

interface PlacementAttempt {
  places: Map<string, string>;
  /** The reason why the first unplaced member did not fit. */
  explanation: Explanation | undefined;
}

/**
 * The maximum number of gang members to bind in one store transaction, which keeps the transaction small. The
 * limit is exceeded only if a gang needs more members than this to start.
 */
const maxMembersPerBind = 250;

export function placeGang(tools: GangTools, waiting: WaitingGang): GangDecision {
  const { needed } = waiting;
  const members = waiting.members.slice(0, Math.max(needed, maxMembersPerBind));
  const gang = { members, needed };
  const [first] = members;
  let best: PlacementAttempt | undefined;
  for (const target of new Set([members.length, needed])) {
    for (const domain of first ? gangDomains(tools.state.snapshot, first, target) : []) {
      const trial: PlacementAttempt = { places: new Map(), explanation: undefined };
      const stands = tools.state.attempt(() => {
        tryWithin(tools, gang, { domain, trial });
        return trial.places.size >= target;
      });
      if (stands) return { places: trial.places };
      if (!best || trial.places.size >= best.places.size) best = trial;
    }
  }
  return { places: undefined, explanation: explained(tools, gang, best) };
}

function tryWithin(
  { state, schedule }: GangTools,
  { members, needed }: WaitingGang,
  { domain, trial }: { domain: Domain | undefined; trial: PlacementAttempt },
): void {
  const { places } = trial;
  const failed = new Set<string>();
  for (const task of members) {
    if (failed.has(task.signature)) continue;
    let decision = schedule(withinDomain(task, domain));
    const mayLeave = domain && task.gang?.topologyKey === undefined && places.size >= needed;
    if (decision.node === undefined && mayLeave) decision = schedule(task);
    if (decision.node === undefined) {
      failed.add(task.signature);
      trial.explanation ??= decision.explanation;
      continue;
    }
    state.assume(task, decision.node);
    places.set(task.uid, decision.node);
  }
}

function explained(
  { state, schedule }: GangTools,
  { members, needed }: WaitingGang,
  best: PlacementAttempt | undefined,
): Explanation {
  const { snapshot } = state;
  const [first] = members;
  const single = first && !best ? schedule(first) : undefined;
  const found = best?.explanation ?? (single?.node === undefined ? single?.explanation : undefined);
  const within = first?.gang?.topologyKey;
  const most = first ? emptyClusterCapacity(snapshot, first) : 0;
  const never = most < needed ? `; even an empty cluster would fit at most ${most}` : '';
  const fit = best
    ? `${best.places.size} fit`
    : `no group of nodes with the same ${within} label has capacity for ${needed} tasks`;
  const message = `the gang needs ${needed} tasks scheduled together, but ${fit}${never}`;
  if (!found) {
    const rejected = togetherRejections(snapshot, within);
    return { reason: 'Unschedulable', message, total: snapshot.nodeCount, rejected };
  }
  return { ...found, message: `${message}: ${found.message}` };
}

/**
 * Builds the rejection reasons for a gang whose members each fit on some node, but do not all fit in one
 * topology domain. Each reason names a filter plugin, because the scheduler uses those plugins to decide
 * which cluster events trigger a retry of the gang.
 */
function togetherRejections(snapshot: Snapshot, topologyKey = ''): RejectedNodes[] {
  let outside = 0;
  for (let slot = 0; slot < snapshot.size; slot++)
    if (snapshot.present[slot] === 1 && snapshot.labels[slot]?.[topologyKey] === undefined) outside++;
  const groups = [
    {
      filter: 'NodeResourcesFit',
      reason: 'in a topology domain too small for the gang',
      count: snapshot.nodeCount - outside,
    },
    { filter: 'NodeAffinity', reason: `missing topology label ${topologyKey}`, count: outside },
  ];
  return groups.filter(({ count }) => count > 0);
}
