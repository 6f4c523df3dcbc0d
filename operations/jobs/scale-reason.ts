/** Why a job that scales has the size it has, in lines for people. */
import { wantedTasks } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { age } from '../../lib/terminal/age.ts';

/** None for a job whose size does not follow its use. */
export function scaleLines(job: Job, nowMs: number): string[] {
  const { scale } = job.spec;
  if (!scale) return [];
  const { reason = 'initial replica count', lastScaleTime, metrics = [] } = job.status.scale ?? {};
  const since = lastScaleTime === undefined ? '' : `, since ${age(lastScaleTime, nowMs)}`;
  const active = conditionOf(job.status.conditions, 'ScalingActive');
  const limited = conditionOf(job.status.conditions, 'ScalingLimited');
  return [
    `${wantedTasks(job)} of ${scale.min} to ${scale.max} tasks${since}: ${reason}`,
    ...metrics.map(
      ({ name, current = 'unknown', target }) => `${name} is ${current}, and is to be ${target}`,
    ),
    ...(active?.status === 'False' ? [active.message ?? ''] : []),
    ...(limited?.status === 'True' ? [limited.message ?? ''] : []),
  ];
}
