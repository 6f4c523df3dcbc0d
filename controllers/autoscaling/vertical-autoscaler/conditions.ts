/**
 * Computes a job's vertical autoscaling conditions, RecommendationProvided and RightSized. Pure functions.
 */

import { isAutoSized, sizingPolicy } from '../../../api/kinds/autoscaling/apply-recommendation.ts';
import { whyCannotSurge } from '../../../api/kinds/disruptions/surge-replacement.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { conditionOf, type NewCondition, withCondition } from '../../../api/meta/conditions.ts';
import type { SizingPlan } from './decide.ts';

const recommended = 'RecommendationProvided';
const sized = 'RightSized';
const scaledReason = 'ScaledByUse';

export interface Progress {
  plan: SizingPlan;
  /** The error message, if the API server rejected a task resize. */
  refusal: string | undefined;
}

/**
 * Returns the job's conditions, with those of the vertical autoscaler brought up to date. If vertical
 * autoscaling is off, the autoscaler's conditions are removed.
 *
 * To avoid needless status writes, a condition is not updated if only its message has changed. The exception
 * is the reason ScaledByUse, which means that some requests are not resized because horizontal autoscaling
 * depends on them. Only the message says which resources those are, so it has to stay current.
 */
export function withSizing(
  job: Job,
  { plan, refusal }: Progress,
  nowMs: number,
): Job['status']['conditions'] {
  const { status } = job;
  const resources = sizingPolicy(job);
  const own = [recommended, sized];
  const others = (status.conditions ?? []).filter(({ type }) => !own.includes(type));
  if (!resources || resources.mode === 'Off')
    return others.length === (status.conditions?.length ?? 0) ? status.conditions : others;
  const wanted = [
    recommendedCondition(job),
    ...(isAutoSized(job) && status.recommendation ? [sizedCondition(job, plan, refusal)] : []),
  ];
  return wanted.reduce((conditions, next) => {
    const known = conditionOf(conditions, next.type);
    const isSame =
      known?.status === next.status &&
      known.reason === next.reason &&
      (next.reason !== scaledReason || known.message === next.message);
    return isSame ? conditions : withCondition(conditions, next, nowMs);
  }, status.conditions);
}

function recommendedCondition({ status: { recommendation } }: Job): NewCondition {
  const type = recommended;
  if (!recommendation)
    return { type, status: 'False', reason: 'NotMeasured', message: 'No task usage has been measured yet.' };
  return recommendation.enoughSince === undefined
    ? {
        type,
        status: 'True',
        reason: 'LittleEvidence',
        message:
          'The recommendation may be unreliable, because task usage has been observed for less than a day.',
      }
    : {
        type,
        status: 'True',
        reason: 'EnoughEvidence',
        message: 'Task resource usage has been observed for long enough to make a reliable recommendation.',
      };
}

function sizedCondition(job: Job, { waiting }: SizingPlan, refusal: string | undefined): NewCondition {
  const type = sized;
  if (refusal !== undefined) return { type, status: 'False', reason: 'Refused', message: refusal };
  const { containers = [], scaledBy = [] } = job.status.recommendation ?? {};
  const capped = containers.filter(({ uncappedTarget = {} }) =>
    Object.keys(uncappedTarget).some((resource) => !scaledBy.includes(resource)),
  );
  if (waiting.length > 0) {
    const why = whyCannotSurge(job);
    const next =
      why === undefined
        ? 'If this persists, the tasks will be moved to other nodes.'
        : `The tasks cannot be moved: ${why}.`;
    const message = `Some tasks cannot be resized because their nodes lack capacity. ${next}`;
    return { type, status: 'False', reason: 'WaitingForRoom', message };
  }
  if (capped.length > 0) {
    const names = capped.map(({ name }) => name).join(', ');
    const message = `The recommendation for ${names} is capped by the bounds in spec.resources or by the size of the largest node.`;
    return { type, status: 'False', reason: 'OutOfBounds', message };
  }
  if (scaledBy.length > 0) {
    const message = `Tasks keep the template's ${scaledBy.join(' and ')} ${scaledBy.length > 1 ? 'requests' : 'request'} because horizontal autoscaling is based on ${scaledBy.length > 1 ? 'them' : 'it'}; other requests follow measured usage.`;
    return { type, status: 'True', reason: scaledReason, message };
  }
  return {
    type,
    status: 'True',
    reason: 'FollowsUse',
    message: "The tasks' resource requests are continually adjusted to match their measured usage.",
  };
}
