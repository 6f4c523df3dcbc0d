/** Bar charts for a job's progress and for resource utilization. */
import { desiredTaskCount } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { segmentsOf, type Utilization } from './figures.ts';

/**
 * Shows a bar with one segment per task state. Tasks that are desired but do not exist yet appear as the
 * unfilled part of the bar.
 */
export function JobBar({ job }: { job: Job }) {
  const segments = segmentsOf(job);
  const shown = segments.reduce((sum, { count }) => sum + count, 0);
  const all = Math.max(desiredTaskCount(job), shown, 1);
  const title = segments.map(({ state, count }) => `${count} ${state}`).join(', ') || 'no tasks';
  return (
    <div class="bar" title={title}>
      {segments.map(({ state, count }) => (
        <i key={state} class={state} style={{ width: percent(count / all) }} />
      ))}
    </div>
  );
}

export function UtilizationBar({ of: { part, marks = [], text } }: { of: Utilization }) {
  return (
    <div class="bar" title={text}>
      <i class={part > 0.9 ? 'pending' : 'running'} style={{ width: percent(part) }} />
      {marks.map((mark) => (
        <b key={mark} style={{ left: percent(mark) }} />
      ))}
    </div>
  );
}

export function percent(part: number): string {
  return `${Math.round(100 * Math.min(1, Math.max(0, part)))}%`;
}
