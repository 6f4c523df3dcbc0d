/** What a pool says of itself: whether it has what it is to have, and whether what leaves is returned. Pure. */
import type { Machine, NodePool } from '../../api/kinds/resources.ts';
import { type Condition, type NewCondition, withCondition } from '../../api/meta/conditions.ts';

export interface PoolSummary extends Pick<NodePool['status'], 'nodes' | 'arriving' | 'failure' | 'failures'> {
  machines: readonly Machine[];
  /** Nodes that are wanted, were not asked for before, and are not there. */
  lacking: number;
  /** By machine id: why a machine that would be released is kept for its volumes. */
  keptForData: ReadonlyMap<string, string>;
  problem: string | undefined;
  nowMs: number;
}

export function poolConditions({ spec, status }: NodePool, summary: PoolSummary): Condition[] {
  const next = [provisioned(spec.max, summary), released(summary)];
  return next.reduce<Condition[]>(
    (conditions, condition) => withCondition(conditions, condition, summary.nowMs),
    status.conditions ?? [],
  );
}

function provisioned(max: number, summary: PoolSummary): NewCondition {
  const { machines, arriving, lacking, problem, failure } = summary;
  const isNot = (reason: string, message: string): NewCondition => ({
    type: 'Provisioned',
    status: 'False',
    reason,
    message,
  });
  if (problem !== undefined) return isNot('NoProvider', problem);
  if (failure !== undefined) return isNot('ProviderFails', failure);
  if (arriving > 0) return isNot('Arriving', `${arriving} machines are on their way`);
  if (lacking > 0 && machines.length >= max)
    return isNot(
      'AtMost',
      `${lacking} more are wanted, but with those that are not returned yet there are ${max}`,
    );
  return {
    type: 'Provisioned',
    status: 'True',
    reason: 'AsWanted',
    message: 'it has the nodes it is to have',
  };
}

function released({ machines, keptForData }: PoolSummary): NewCondition {
  const failing = machines.find(({ phase, failures = 0 }) => phase === 'Returning' && failures > 0);
  const leaving = machines.find(({ phase, message }) => phase === 'Leaving' && message !== undefined);
  const isNot = (reason: string, { id, message }: Machine): NewCondition => ({
    type: 'Released',
    status: 'False',
    reason,
    message: `machine ${id} ${message}`,
  });
  if (failing) return isNot('NotReturned', failing);
  if (leaving) return isNot('TasksStay', leaving);
  const kept = machines.find(({ id, phase }) => phase === 'Joined' && keptForData.has(id));
  if (kept) return isNot('HoldsVolumes', kept);
  return {
    type: 'Released',
    status: 'True',
    reason: 'NoneLeft',
    message: 'what is to go is on its way, or gone',
  };
}
