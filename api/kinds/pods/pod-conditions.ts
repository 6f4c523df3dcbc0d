/**
 * Converts between the conditions of a Task and those of its Pod. A Pod has Kubernetes' types, and some conditions
 * that follow from other fields of the task. Kubernetes' clients also get Kubernetes' reasons, while programs that
 * use Gantry's own client keep the released ones. Pure functions.
 *
 * Invariant: a write of the Pod stores no derived condition and no translated reason in the task.
 */
import { isJsonObject } from '../../../lib/json.ts';
import { type ObjectMeta, timestamp } from '../../meta/object-meta.ts';
import { disruptionCondition } from '../tasks/task-phase.ts';
import type { TaskStatus } from '../tasks/task-schema.ts';
import { isEvictedByApi } from '../tasks/termination-cause.ts';

type Json = Record<string, unknown>;

export interface StoredTask {
  metadata: Partial<ObjectMeta>;
  spec?: Json;
  status?: Json;
}

const gatedCondition = {
  type: 'PodScheduled',
  status: 'False',
  reason: 'SchedulingGated',
  message: 'Scheduling is blocked due to non-empty scheduling gates',
};

const evictedCondition = {
  type: disruptionCondition,
  status: 'True',
  reason: 'EvictionByEvictionAPI',
  message: 'Eviction API: evicting',
};

const disruptionReasons = new Map<unknown, string>([
  ['Preempted', 'PreemptionByScheduler'],
  ['TerminationByAgent', 'TerminationByKubelet'],
]);

export function podConditions({ metadata, spec, status = {} }: StoredTask): Json[] {
  const shown = storedConditions(status).map((condition) => podCondition(condition, status));
  const has = (type: string): boolean => shown.some((condition) => condition['type'] === type);
  if (isEvictedByApi(metadata) && !has(disruptionCondition)) {
    const { deletionTimestamp = '', deletionGracePeriodSeconds = 0 } = metadata;
    const lastTransitionTime = timestamp(Date.parse(deletionTimestamp) - deletionGracePeriodSeconds * 1000);
    shown.unshift({ ...evictedCondition, lastTransitionTime });
  }
  if (has('PodScheduled')) return shown;
  if ((spec?.['schedulingGates'] as unknown[] | undefined)?.length && metadata.creationTimestamp)
    return [{ ...gatedCondition, lastTransitionTime: metadata.creationTimestamp }, ...shown];
  const { pending } = status as Pick<TaskStatus, 'pending'>;
  if (!pending) return shown;
  const { message = '' } = pending;
  return [...shown, { type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message }];
}

function storedConditions(status: Json): Json[] {
  return (status['conditions'] ?? []) as Json[];
}

function podCondition(condition: Json, status: Json): Json {
  const { type } = condition;
  if (type === 'Scheduled') return { ...condition, type: 'PodScheduled' };
  const { finalState } = status as Pick<TaskStatus, 'finalState'>;
  if (!finalState || !isReadiness(type)) return condition;
  const lastTransitionTime =
    condition['status'] === 'False' ? condition['lastTransitionTime'] : finalState.time;
  return { type, status: 'False', reason: 'TaskCompleted', lastTransitionTime };
}

const isReadiness = (type: unknown): boolean => type === 'Ready' || type === 'ContainersReady';

/** Returns the status of a Pod with Kubernetes' reasons in its conditions, or `status` itself if none differs. */
export function withKubernetesReasons(status: Json): Json {
  const given = status['conditions'];
  if (!Array.isArray(given)) return status;
  const conditions = given.map((one) =>
    isJsonObject(one) ? kubernetesCondition(one, status['phase']) : one,
  );
  return conditions.every((one, at) => one === given[at]) ? status : { ...status, conditions };
}

function kubernetesCondition(condition: Json, phase: unknown): Json {
  const { type, status, reason, lastTransitionTime } = condition;
  if (type === disruptionCondition && disruptionReasons.has(reason))
    return { ...condition, reason: disruptionReasons.get(reason) };
  if (reason !== 'TaskCompleted' || !isReadiness(type)) return condition;
  return { type, status, reason: phase === 'Succeeded' ? 'PodCompleted' : 'PodFailed', lastTransitionTime };
}

/** Returns the conditions to store in `task` when a client writes those of its Pod. */
export function taskConditions(written: readonly Json[], { metadata, status = {} }: StoredTask): Json[] {
  const derived = isEvictedByApi(metadata) ? [gatedCondition, evictedCondition] : [gatedCondition];
  const phase = (status as Pick<TaskStatus, 'finalState'>).finalState?.phase ?? status['phase'];
  return written
    .filter((condition) => !derived.some((one) => isSameState(one, condition)))
    .map((condition) => {
      const stored = storedConditions(status).find((one) => {
        const shown = podCondition(one, status);
        return isSameState(shown, condition) || isSameState(kubernetesCondition(shown, phase), condition);
      });
      if (stored && stored['reason'] !== condition['reason']) return stored;
      return condition['type'] === 'PodScheduled' ? { ...condition, type: 'Scheduled' } : condition;
    });
}

function isSameState(left: Json, right: Json): boolean {
  return ['type', 'status', 'reason'].every((field) => left[field] === right[field]);
}
