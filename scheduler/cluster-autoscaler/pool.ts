/** Pools of machines as they are decided on: what their owner allows, and what there is. */

import { templateNode } from '../../api/kinds/autoscaling/pool-template.ts';
import { poolLabel } from '../../api/kinds/nodes/node-labels.ts';
import type { Node, NodePool } from '../../api/kinds/resources.ts';
import { durationMs } from '../../lib/duration.ts';
import { type NodeFacts, nodeFacts } from '../core/cell/node-facts.ts';

export interface Pool {
  name: string;
  /** What one of its machines is as a node, but for its name. */
  machine: NodeFacts;
  /** Of one machine, beside those of other pools; above 0. */
  cost: number;
  min: number;
  max: number;
  /** Machines that are kept empty, for bursts. */
  warm: number;
  /** How long nobody needs a machine before it goes. */
  idleAfterMs: number;
  /** What takes longer will not come. */
  arrivesWithinMs: number;
  /** Of those that may go, first where most of the pool are of one value of this label; absent: the oldest. */
  balancedBy?: string;
  /** As it was told last. */
  wanted: number;
  leaving: readonly string[];
  /** All that are of it, those that leave included, but none that its controller has given up. */
  nodes: readonly PoolNode[];
  /** Why its provider gives no machines now. */
  outage?: string;
}

export interface PoolNode {
  name: string;
  /** When it came, on the clock of the looks. */
  sinceMs: number;
  /** It has the only copy of a volume, so it never leaves. */
  holdsData?: boolean;
}

export interface PoolDecision {
  /** How many nodes it is to have, beside those that leave. */
  wanted: number;
  /** To be emptied and returned. */
  leaving: readonly string[];
  /** Why that changed, for people; absent: it did not. */
  reason?: string;
}

/** A pool whose owner says that it costs nothing is still not asked for more machines than it takes. */
const leastCost = 1e-6;

export interface PoolSight {
  nodes: readonly Node[];
  /** Names of the nodes that have the only copy of a volume. */
  withData?: ReadonlySet<string>;
  /** What was decided last, which the API server may not know yet. */
  told: PoolDecision | undefined;
  /** By the clock on the wall, and by the one that never jumps. */
  nowMs: number;
  monotonicMs: number;
}

export function poolOf(pool: NodePool, { nodes, withData, told, nowMs, monotonicMs }: PoolSight): Pool {
  const { metadata, spec, status } = pool;
  // A volume may have been provisioned on a node after it was chosen.
  const leaving = (told?.leaving ?? status.leaving ?? []).filter((name) => !withData?.has(name));
  const given = new Set(
    (status.machines ?? []).flatMap((one) => (one.phase === 'Returning' ? one.node : [])),
  );
  const own = nodes.filter(
    ({ metadata: { name, labels } }) =>
      labels?.[poolLabel] === metadata.name && (leaving.includes(name) || !given.has(name)),
  );
  const outage = outageOf(pool, nowMs);
  return {
    name: metadata.name,
    machine: nodeFacts(templateNode(pool, metadata.name)),
    cost: Math.max(leastCost, spec.cost),
    min: spec.min,
    max: spec.max,
    warm: spec.warm,
    idleAfterMs: durationMs(spec.idleAfter) ?? 0,
    arrivesWithinMs: durationMs(spec.arrivesWithin) ?? 0,
    ...(spec.balancedBy === undefined ? {} : { balancedBy: spec.balancedBy }),
    wanted: told?.wanted ?? status.wanted ?? spec.min,
    leaving,
    nodes: own.map(({ metadata: { name, creationTimestamp } }) => ({
      name,
      sinceMs: monotonicMs - Math.max(0, nowMs - (Date.parse(creationTimestamp ?? '') || nowMs)),
      ...(withData?.has(name) ? { holdsData: true } : {}),
    })),
    ...(outage === undefined ? {} : { outage }),
  };
}

/** Its provider has failed, and is not asked again before that time. */
export function outageOf({ status }: Pick<NodePool, 'status'>, nowMs: number): string | undefined {
  if (status.retryTime === undefined || Date.parse(status.retryTime) <= nowMs) return undefined;
  const wrong = status.conditions?.find((condition) => condition.status === 'False');
  return wrong?.message ?? 'its machines cannot be fetched';
}
