/**
 * Builds the workflow for one run of a CronWorkflow, without a name. Separate from cron-workflow.ts, so that
 * clients need not load the schema.
 */
import { type KubeObject, ownerReference, timestamp } from '../../meta/object-meta.ts';
import { dateAt, lastTime, scheduleOf } from '../jobs/cron-schedule.ts';
import { cronWorkflowLabel, scheduledAtAnnotation } from '../jobs/job-labels.ts';
import type { Workflow } from './workflow.ts';

/** The values that `spec.scheduleArguments` can pass to a parameter. */
export const scheduleValues = ['ScheduledTime', 'ScheduledDate', 'PreviousTime', 'PreviousDate'] as const;

export type ScheduleValue = (typeof scheduleValues)[number];

/** The part of a CronWorkflow that determines its runs. */
interface ScheduledWorkflow extends KubeObject {
  spec: {
    schedule: string;
    timeZone?: string;
    scheduleArguments?: Record<string, ScheduleValue>;
    workflowSpec: Workflow['spec'];
  };
}

interface WorkflowDraft {
  metadata: Omit<Workflow['metadata'], 'name'>;
  spec: Workflow['spec'];
}

/** Returns the workflow for one run. `forMs` is the scheduled time, or the time of a manual trigger. */
export function cronWorkflowDraft(cron: ScheduledWorkflow, forMs: number): WorkflowDraft {
  const { name, namespace } = cron.metadata;
  const { workflowSpec, scheduleArguments = {} } = cron.spec;
  const used = new Set(Object.values(scheduleArguments));
  const texts = new Map([...used].map((value) => [value, scheduleValue(cron, value, forMs)]));
  const times = Object.entries(scheduleArguments).map(([parameter, value]) => [parameter, texts.get(value)]);
  return {
    metadata: {
      ...(namespace === undefined ? {} : { namespace }),
      labels: { [cronWorkflowLabel]: name },
      annotations: { [scheduledAtAnnotation]: timestamp(forMs) },
      ownerReferences: [ownerReference(cron)],
    },
    spec:
      times.length === 0
        ? workflowSpec
        : { ...workflowSpec, arguments: { ...workflowSpec.arguments, ...Object.fromEntries(times) } },
  };
}

function scheduleValue(cron: ScheduledWorkflow, value: ScheduleValue, forMs: number): string {
  const schedule = scheduleOf(cron);
  const ms = value.startsWith('Previous')
    ? (lastTime(schedule, { afterMs: Number.NEGATIVE_INFINITY, untilMs: forMs - 1000 }) ?? forMs)
    : forMs;
  return value.endsWith('Date') ? dateAt(schedule, ms) : timestamp(ms);
}
