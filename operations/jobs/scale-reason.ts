/** Explains the current task count of an autoscaled job. */
import { desiredTaskCount } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { age } from '../../lib/terminal/age.ts';

/**
 * Returns lines of text that explain the job's current replica count. Returns an empty list if the job is not
 * autoscaled.
 */
export function scaleLines(job: Job, nowMs: number): string[] {
  const { scale } = job.spec;
  if (!scale) return [];
  const { reason = 'initial replica count', lastScaleTime, metrics = [] } = job.status.scale ?? {};
  const since = lastScaleTime === undefined ? '' : `, last scaled ${age(lastScaleTime, nowMs)} ago`;
  const active = conditionOf(job.status.conditions, 'ScalingActive');
  const limited = conditionOf(job.status.conditions, 'ScalingLimited');
  return [
    `${desiredTaskCount(job)} tasks (min ${scale.min}, max ${scale.max})${since}: ${reason}`,
    ...metrics.map(
      ({ name, current = 'unknown', target }) => `${name} is ${current}; the target is ${target}`,
    ),
    ...(active?.status === 'False' ? [active.message ?? ''] : []),
    ...(limited?.status === 'True' ? [limited.message ?? ''] : []),
  ];
}
