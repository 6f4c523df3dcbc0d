/**
 * Plans the tasks of a PerNode job, by treating it as a service job with one task index per node. Updates
 * work as for any service job (see plan-service.ts), with maxUnavailable and maxSurge computed over the
 * reachable nodes. An unreachable node does not block an update. Its task is updated when the node recovers.
 */
import { admittedTasks } from '../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import type { NodeAssignments } from './node-assignments.ts';
import type { Action, Plan } from './plan.ts';
import { planIndexes, updateLimits } from './plan-service.ts';
import type { TaskFacts } from './task-facts.ts';

export function planPerNode(
  job: Job,
  facts: readonly TaskFacts[],
  { places: { nodes, left }, nowMs }: { places: NodeAssignments; nowMs: number },
): Plan {
  const admitted = Math.max(0, admittedTasks(job) - left.size);
  const indexes = new Set([...nodes.keys()].slice(0, admitted));
  const cared = facts.filter(({ index }) => !left.has(index));
  const { actions, ...plan } = planIndexes(job, cared, { indexes, isTied: true, nowMs });
  // If maxSurge is set, a new task need not wait for the old task on its node to terminate.
  const maySurge = updateLimits(job, indexes.size).maxSurge > 0;
  const ending = endingIndexes(maySurge ? [] : cared, actions);
  return {
    ...plan,
    actions: actions.flatMap((action): Action[] => {
      if (action.type !== 'create') return [action];
      if (ending.has(action.index)) return [];
      const node = nodes.get(action.index);
      return [node === undefined ? action : { ...action, node }];
    }),
  };
}

/**
 * Returns the task indexes at which a new task must not start yet. At these indexes, the old task is
 * terminating or about to be deleted, and may still be running. The new task must wait, because it would use
 * the same host ports and directories. The next change to the old task triggers another reconcile.
 */
function endingIndexes(facts: readonly TaskFacts[], actions: readonly Action[]): ReadonlySet<number> {
  const deleted = new Set(actions.map((action) => (action.type === 'delete' ? action.task : undefined)));
  const ending = facts.filter(
    ({ task, own, isTerminating, mayRun }) => own && mayRun && (isTerminating || deleted.has(task)),
  );
  return new Set(ending.map(({ index }) => index));
}
