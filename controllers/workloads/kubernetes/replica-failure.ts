/**
 * The ReplicaFailure condition, which says on a workload why its pods cannot be created. The API server may
 * refuse the workload's Gantry Job, for example for its Pod Security level, or a single pod, for example for a
 * quota. Pure functions.
 */
import type { Job } from '../../../api/kinds/resources.ts';
import type { ApiError } from '../../../api/meta/api-error.ts';
import { type Condition, conditionOf, withCondition } from '../../../api/meta/conditions.ts';

export const replicaFailureType = 'ReplicaFailure';

/** Returns why pods cannot be created, or undefined if they can. `refusal` is the error from writing the job. */
export function creationFailure(job: Job | undefined, refusal: ApiError | undefined): string | undefined {
  const condition = conditionOf(job?.status.conditions, replicaFailureType);
  return refusal?.message ?? (condition?.status === 'True' ? (condition.message ?? '') : undefined);
}

/** Returns the status with the ReplicaFailure condition set, or removed if there is no `message`. */
export function withReplicaFailure<T extends { conditions?: Condition[] }>(
  status: T,
  {
    before = [],
    message,
    nowMs,
  }: { before?: Condition[] | undefined; message: string | undefined; nowMs: number },
): T {
  const { conditions: own, ...rest } = status;
  const others = (own ?? before).filter(({ type }) => type !== replicaFailureType);
  const known = before.filter(({ type }) => type === replicaFailureType);
  const failure = { type: replicaFailureType, status: 'True', reason: 'FailedCreate' } as const;
  const conditions =
    message === undefined ? others : [...others, ...withCondition(known, { ...failure, message }, nowMs)];
  return (conditions.length > 0 ? { ...rest, conditions } : rest) as T;
}
