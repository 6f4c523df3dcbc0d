/** Explains the last restart of a distributed job from the job's status. Pure functions. */
import { desiredTaskCount } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { humanDuration } from '../../lib/duration.ts';

/** Returns the lines of the explanation, or undefined if the job's members have never restarted or failed. */
export function restartLines(job: Job, nowMs: number): string[] | undefined {
  const { distributed, failed = 0 } = job.status;
  if (!distributed || distributed.restarts + failed === 0) return undefined;
  const { restarts, lastRestart } = distributed;
  const lines = [
    stateOf(job),
    `restarts: ${restarts}; failures: ${failed} (backoffLimit ${job.spec.backoffLimit})`,
  ];
  if (!lastRestart) return lines;
  const { time, message, reason, task } = lastRestart;
  return [
    ...lines,
    `last restart, ${humanDuration(Math.max(0, nowMs - Date.parse(time)))} ago: ${message}`,
    ...(reason === 'Failed' ? [`'gantry logs ${task}' shows the output of that member`] : []),
  ];
}

function stateOf(job: Job): string {
  const { phase, conditions, distributed, running = 0, terminating = 0, replicas = 0 } = job.status;
  if (phase === 'Failed') return `has failed: ${conditionOf(conditions, 'Failed')?.message}`;
  if (phase === 'Complete') return 'is complete';
  if (terminating > 0) return `is waiting for its old members to terminate (${terminating} left)`;
  if (phase === 'Suspended' || phase === 'Queued') return `is ${phase.toLowerCase()}`;
  if (distributed?.scheduledTime === undefined && replicas === 0)
    return 'will restart its members after a backoff';
  return `has ${running} of ${desiredTaskCount(job)} members running`;
}
