/** What a job says of the size of its tasks. Pure. */

import { isSizedByUse, sizingOf } from '../../api/kinds/autoscaling/sized-tasks.ts';
import { whyNoStandIn } from '../../api/kinds/disruptions/stand-in.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { conditionOf, type NewCondition, withCondition } from '../../api/meta/conditions.ts';
import type { SizingPlan } from './decide.ts';

const recommended = 'RecommendationProvided';
const sized = 'RightSized';
const scaledReason = 'ScaledByUse';

export interface Progress {
  plan: SizingPlan;
  /** Why the API server did not let a task be resized. */
  refusal: string | undefined;
}

/** Only of jobs that ask for it. A job whose words alone would change keeps the old ones, unless they name what it scales by. */
export function withSizing(
  job: Job,
  { plan, refusal }: Progress,
  nowMs: number,
): Job['status']['conditions'] {
  const { status } = job;
  const resources = sizingOf(job);
  const own = [recommended, sized];
  const others = (status.conditions ?? []).filter(({ type }) => !own.includes(type));
  if (!resources || resources.mode === 'Off')
    return others.length === status.conditions?.length ? status.conditions : others;
  const wanted = [
    recommendedCondition(job),
    ...(isSizedByUse(job) && status.recommendation ? [sizedCondition(job, plan, refusal)] : []),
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
    return { type, status: 'False', reason: 'NotMeasured', message: 'No use of its tasks was measured yet.' };
  return recommendation.enoughSince === undefined
    ? {
        type,
        status: 'True',
        reason: 'LittleEvidence',
        message: 'Its tasks were watched for less than a day.',
      }
    : { type, status: 'True', reason: 'EnoughEvidence', message: 'Its tasks were watched for long enough.' };
}

function sizedCondition(job: Job, { waiting }: SizingPlan, refusal: string | undefined): NewCondition {
  const type = sized;
  if (refusal !== undefined) return { type, status: 'False', reason: 'Refused', message: refusal };
  const { containers = [], scaledBy = [] } = job.status.recommendation ?? {};
  const capped = containers.filter(({ uncappedTarget = {} }) =>
    Object.keys(uncappedTarget).some((resource) => !scaledBy.includes(resource)),
  );
  if (waiting.length > 0) {
    const why = whyNoStandIn(job);
    const next = why === undefined ? 'If that lasts, they move.' : `They cannot move: ${why}.`;
    const message = `The nodes of some tasks have no room for what they need. ${next}`;
    return { type, status: 'False', reason: 'WaitingForRoom', message };
  }
  if (capped.length > 0) {
    const names = capped.map(({ name }) => name).join(', ');
    const message = `The bounds of spec.resources or the largest node keep ${names} from the size it needs.`;
    return { type, status: 'False', reason: 'OutOfBounds', message };
  }
  if (scaledBy.length > 0) {
    const message = `Tasks keep the template's ${scaledBy.join(' and ')}, as their number follows the use; of the rest they request what their work needs.`;
    return { type, status: 'True', reason: scaledReason, message };
  }
  return { type, status: 'True', reason: 'FollowsUse', message: 'Tasks request what their work needs.' };
}
