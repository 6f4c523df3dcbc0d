/** Reads the ReplicaFailure condition of a job or a Kubernetes workload. */
import { type Condition, conditionOf } from '../../api/meta/conditions.ts';

/** Returns why the workload's pods cannot be created, for example a quota, or undefined if they can. */
export function replicaFailureOf({ status }: { status: { conditions?: Condition[] } }): string | undefined {
  const condition = conditionOf(status.conditions, 'ReplicaFailure');
  return condition?.status === 'True' ? (condition.message ?? condition.reason) : undefined;
}
