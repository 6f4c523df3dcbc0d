/**
 * Decides, once per second, how to handle nodes that become unreachable, recover or are deleted. This is a
 * pure function. It takes the cluster's state and the controller's previous state, and returns the actions to
 * take and the controller's next state.
 *
 * - Lease expired: the node is tainted and marked Ready=Unknown, and its tasks become Unknown. The tasks are
 *   marked for eviction (Disconnected=True), at a rate that depends on the health of the node's zone.
 * - Lease renewed: the taint is removed. The agent reports conditions and phases again.
 * - Node deleted: its tasks are deleted without a grace period. Its lease is then deleted.
 *
 * The Unknown state is reported immediately. Only eviction, which makes jobs replace the tasks, is
 * rate-limited.
 */

import type { Taint } from '../../../api/kinds/nodes/node.ts';
import { zoneLabel } from '../../../api/kinds/nodes/node-labels.ts';
import { taints } from '../../../api/kinds/nodes/taints.ts';
import type { Lease, Node, Task } from '../../../api/kinds/resources.ts';
import { disconnectedCondition, isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { conditionTaints } from './condition-taints.ts';
import {
  type Heartbeat,
  type HeartbeatState,
  heartbeatStateOf,
  isMarkedUnreachable,
  observeHeartbeat,
  restarted,
} from './heartbeats.ts';
import {
  type Bucket,
  type EvictionRates,
  ratePerSecond,
  refill,
  type ZoneCount,
  zoneStateOf,
} from './zones.ts';

export interface ClusterView {
  nodes: readonly Node[];
  /** Node leases by node name. */
  leases: ReadonlyMap<string, Lease>;
  /** Bound tasks by node name, including tasks whose node no longer exists. */
  tasks: { keys(): Iterable<string>; get(node: string): readonly Task[] | undefined };
  /** The current time on the monotonic clock. */
  nowMs: number;
}

/**
 * The state that the node lifecycle controller keeps in memory between reconciles. It is lost when the
 * process exits.
 */
export interface LifecycleState {
  /** The last time this controller is known to have been running. Used to detect process pauses. */
  awakeAtMs: number;
  heartbeats: ReadonlyMap<string, Heartbeat>;
  /** The names of the unreachable nodes whose tasks are being evicted. */
  givenUp: ReadonlySet<string>;
  buckets: ReadonlyMap<string, Bucket>;
  isAllDown: boolean;
}

export type NodeAction =
  | { type: 'markUnreachable'; node: Node; renewTime: string | undefined }
  | { type: 'markReachable'; node: Node }
  | { type: 'taint'; node: Node; taints: Taint[] }
  | { type: 'markTask'; task: Task; isGivenUp: boolean; renewTime: string | undefined }
  | { type: 'fence'; nodeName: string; tasks: readonly Task[]; renewTime: string | undefined }
  | { type: 'removeLease'; nodeName: string; lease: Lease };

export interface NodeDecision {
  actions: NodeAction[];
  memory: LifecycleState;
}

/**
 * If the gap between two iterations of the controller's loop is longer than this, the process is assumed to
 * have been paused. Heartbeats that were missed during the pause do not count against the nodes.
 */
const longestGapMs = 5_000;

interface NodeFacts {
  node: Node;
  name: string;
  zone: string;
  heartbeatState: HeartbeatState;
  isDown: boolean;
}

export function decideNodes(
  view: ClusterView,
  before: LifecycleState | undefined,
  rates: EvictionRates,
): NodeDecision {
  const heartbeats = observe(view, before);
  const facts = view.nodes.map((node) => factsOf(node, heartbeats, view.nowMs));
  const zones = countZones(facts);
  const isAllDown =
    zones.size > 0 && [...zones.values()].every((zone) => zoneStateOf(zone, rates) === 'full');
  if (before?.isAllDown && !isAllDown) return afterAllDown(view, before, heartbeats);
  const buckets = refillBuckets(zones, { before, rates, nowMs: view.nowMs });
  const givenUp = isAllDown
    ? new Set<string>()
    : selectNodesToEvict(facts, { zones, buckets, rates, before });
  const memory = { awakeAtMs: view.nowMs, heartbeats, givenUp, buckets, isAllDown };
  const actions = [
    ...facts.flatMap((fact) => nodeActions(fact, heartbeats)),
    ...facts
      .filter(({ isDown }) => isDown)
      .flatMap((fact) => taskActions(fact, view.tasks.get(fact.name) ?? [], memory)),
    ...fences(view, heartbeats),
    ...leftoverLeases(view, heartbeats),
  ];
  return { actions, memory };
}

/**
 * Updates the controller's record of each node's last heartbeat. A deleted node is still tracked while it has
 * tasks or a lease, because its agent may still be running.
 */
function observe(
  { nodes, leases, tasks, nowMs }: ClusterView,
  before: LifecycleState | undefined,
): Map<string, Heartbeat> {
  const wasAway = before !== undefined && nowMs - before.awakeAtMs > longestGapMs;
  const heartbeats = new Map<string, Heartbeat>();
  const uids = new Map<string, string | undefined>(
    [...tasks.keys(), ...leases.keys()].map((name) => [name, undefined]),
  );
  for (const { metadata } of nodes) uids.set(metadata.name, metadata.uid);
  for (const [name, uid] of uids) {
    const known = before?.heartbeats.get(name);
    const heartbeat = observeHeartbeat(uid, leases.get(name), { before: known, nowMs });
    const isOld = heartbeat.sinceMs !== nowMs;
    heartbeats.set(name, wasAway && isOld ? restarted(heartbeat, nowMs) : heartbeat);
  }
  return heartbeats;
}

function factsOf(node: Node, heartbeats: ReadonlyMap<string, Heartbeat>, nowMs: number): NodeFacts {
  const { name, labels } = node.metadata;
  const heartbeat = heartbeats.get(name);
  const heartbeatState = heartbeat ? heartbeatStateOf(heartbeat, nowMs) : 'unsure';
  const isDown = heartbeatState === 'silent' || (heartbeatState === 'unsure' && isMarkedUnreachable(node));
  return { node, name, zone: labels?.[zoneLabel] ?? '', heartbeatState, isDown };
}

function countZones(facts: readonly NodeFacts[]): Map<string, ZoneCount> {
  const zones = new Map<string, ZoneCount>();
  for (const { zone, isDown } of facts) {
    const count = zones.get(zone) ?? { nodes: 0, down: 0 };
    zones.set(zone, { nodes: count.nodes + 1, down: count.down + Number(isDown) });
  }
  return zones;
}

/**
 * Called when the first node recovers after all nodes were unreachable. Restarts the grace period of every
 * node that has not renewed its lease yet.
 */
function afterAllDown(
  view: ClusterView,
  before: LifecycleState,
  heartbeats: ReadonlyMap<string, Heartbeat>,
): NodeDecision {
  const { nowMs } = view;
  const again = [...heartbeats].map(([name, heartbeat]): [string, Heartbeat] => {
    return [name, heartbeatStateOf(heartbeat, nowMs) === 'fresh' ? heartbeat : restarted(heartbeat, nowMs)];
  });
  const memory = { ...before, heartbeats: new Map(again), givenUp: new Set<string>(), isAllDown: false };
  return { actions: [], memory: { ...memory, awakeAtMs: nowMs } };
}

function refillBuckets(
  zones: ReadonlyMap<string, ZoneCount>,
  { before, rates, nowMs }: { before: LifecycleState | undefined; rates: EvictionRates; nowMs: number },
): Map<string, Bucket> {
  const buckets = new Map<string, Bucket>();
  for (const [zone, count] of zones) {
    buckets.set(zone, refill(before?.buckets.get(zone), ratePerSecond(count, rates), nowMs));
  }
  return buckets;
}

interface EvictionContext {
  zones: ReadonlyMap<string, ZoneCount>;
  /**
   * The token bucket that limits the eviction rate in each zone. The buckets are modified in place: evicting
   * the tasks of one node consumes one token.
   */
  buckets: Map<string, Bucket>;
  rates: EvictionRates;
  before: LifecycleState | undefined;
}

/**
 * Returns the unreachable nodes whose tasks may be evicted and replaced. Nodes that an earlier call selected
 * stay selected. Further nodes are added as far as each zone's eviction rate limit allows.
 */
function selectNodesToEvict(
  facts: readonly NodeFacts[],
  { zones, buckets, rates, before }: EvictionContext,
): Set<string> {
  const givenUp = new Set<string>();
  for (const { name, zone, heartbeatState } of facts) {
    if (heartbeatState !== 'silent') continue;
    if (before?.givenUp.has(name)) {
      givenUp.add(name);
      continue;
    }
    const count = zones.get(zone);
    const bucket = buckets.get(zone);
    if (!count || !bucket || bucket.tokens < 1 || ratePerSecond(count, rates) === 0) continue;
    buckets.set(zone, { ...bucket, tokens: bucket.tokens - 1 });
    givenUp.add(name);
  }
  return givenUp;
}

function nodeActions(
  { node, name, heartbeatState }: NodeFacts,
  heartbeats: ReadonlyMap<string, Heartbeat>,
): NodeAction[] {
  const isTainted = hasUnreachableTaint(node);
  if (heartbeatState === 'silent' && !(isTainted && isMarkedUnreachable(node))) {
    return [{ type: 'markUnreachable', node, renewTime: heartbeats.get(name)?.renewTime }];
  }
  if (heartbeatState === 'fresh' && isTainted) return [{ type: 'markReachable', node }];
  const wanted = conditionTaints(node);
  return wanted ? [{ type: 'taint', node, taints: wanted }] : [];
}

export function hasUnreachableTaint({ spec }: Node): boolean {
  return (spec.taints ?? []).some(({ key }) => key === taints.unreachable);
}

/** Returns the actions for the tasks of a node that is down. */
function taskActions(
  { node, name, heartbeatState }: NodeFacts,
  tasks: readonly Task[],
  { givenUp, isAllDown, heartbeats }: LifecycleState,
): NodeAction[] {
  const renewTime = heartbeats.get(name)?.renewTime;
  const actions: NodeAction[] = [];
  // Update a node's tasks only after the node itself has been marked unreachable. Before the controller marks
  // a node, it reads the node's lease directly from the API server. A controller that was paused or has a
  // stale cache therefore cannot affect the tasks of a healthy node.
  const isConfirmed = heartbeatState === 'silent' && isMarkedUnreachable(node);
  for (const task of tasks) {
    // Skip terminated tasks. Also skip tasks that only hold capacity for a Reservation, because they run no
    // process on the node.
    if (isTerminal(task.status.phase) || task.spec.reservation !== undefined) continue;
    const isUnknown = task.status.phase === 'Unknown';
    const disconnected = conditionOf(task.status.conditions, disconnectedCondition)?.status;
    const isGivenUp = givenUp.has(name);
    if (isConfirmed && !isUnknown) actions.push({ type: 'markTask', task, isGivenUp, renewTime });
    else if (isUnknown && isGivenUp && disconnected !== 'True')
      actions.push({ type: 'markTask', task, isGivenUp: true, renewTime });
    else if (isUnknown && isAllDown && disconnected === 'True')
      actions.push({ type: 'markTask', task, isGivenUp: false, renewTime });
  }
  return actions;
}

/**
 * Returns actions that force-delete the tasks of deleted nodes, with two exceptions:
 * - Terminated tasks are kept, because they hold no resources and users may want to inspect them.
 * - Tasks with runPolicy AtMostOnce are kept until the node's lease expires, because the agent may still be
 *   running them.
 */
function fences(
  { nodes, tasks, nowMs }: ClusterView,
  heartbeats: LifecycleState['heartbeats'],
): NodeAction[] {
  const names = new Set(nodes.map(({ metadata }) => metadata.name));
  const actions: NodeAction[] = [];
  for (const nodeName of tasks.keys()) {
    if (names.has(nodeName)) continue;
    const heartbeat = heartbeats.get(nodeName);
    const isSilent = heartbeat !== undefined && heartbeatStateOf(heartbeat, nowMs) === 'silent';
    const ended = (tasks.get(nodeName) ?? []).filter(
      ({ spec, status }) => !isTerminal(status.phase) && (isSilent || spec.runPolicy !== 'AtMostOnce'),
    );
    if (ended.length > 0)
      actions.push({ type: 'fence', nodeName, tasks: ended, renewTime: heartbeat?.renewTime });
  }
  return actions;
}

/**
 * Returns actions that delete leftover node leases. A lease is deleted if it has expired, its Node is gone,
 * and all tasks on that node have terminated. Node pools give every machine a new name, so such leases would
 * otherwise accumulate.
 */
function leftoverLeases(
  { leases, tasks, nowMs }: ClusterView,
  heartbeats: LifecycleState['heartbeats'],
): NodeAction[] {
  const actions: NodeAction[] = [];
  for (const [nodeName, lease] of leases) {
    const heartbeat = heartbeats.get(nodeName);
    if (!heartbeat || heartbeat.uid !== undefined || heartbeatStateOf(heartbeat, nowMs) !== 'silent')
      continue;
    if ((tasks.get(nodeName) ?? []).every(({ status }) => isTerminal(status.phase)))
      actions.push({ type: 'removeLease', nodeName, lease });
  }
  return actions;
}
