/**
 * CronWorkflow runs a workflow on a repeating schedule. Its schedule fields and the names of its runs are those
 * of a CronJob.
 */
import Type, { type Static, type TSchema } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { notificationsShape, notifyShape } from '../alerts/notify.ts';
import { notifyCauses } from '../alerts/notify-rules.ts';
import { forbidden } from '../causes.ts';
import { defineKind, textColumn, wideOnly } from '../define-kind.ts';
import {
  cronColumns,
  cronFields,
  cronNameError,
  startingDeadline,
  timingCauses,
} from '../jobs/cron-fields.ts';
import { names } from '../names.ts';
import {
  closedObject,
  describedObject,
  list,
  mapOf,
  objectShape,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { authorCauses, authorShape } from './author.ts';
import { cronWorkflowDraft, type ScheduleValue, scheduleValues } from './cron-workflow-draft.ts';
import { definitionWarnings } from './definition-rules.ts';
import { maxStartedRanges } from './started-ranges.ts';
import { defaultWorkflowSpec, workflowSpecCauses, workflowSpecShape } from './workflow.ts';

/** Rewords the description of a CronJob's field for workflows. */
function ofWorkflows<S extends TSchema>(field: S): S {
  const { description = '' } = field as { description?: string };
  const reworded = description.replaceAll('CronJob', 'CronWorkflow').replaceAll(/\bjob/g, 'workflow');
  const copy = { ...field, description: reworded.replaceAll('Jobs', 'Workflows') };
  return Type.IsOptional(field) ? (Type.Optional(copy) as S) : copy;
}

const cronWorkflowSpecShape = describedObject('The workflow to run, and its schedule.', {
  schedule: ofWorkflows(cronFields.schedule),
  timeZone: cronFields.timeZone,
  suspend: ofWorkflows(cronFields.suspend),
  concurrencyPolicy: ofWorkflows(cronFields.concurrencyPolicy),
  successfulJobsHistoryLimit: ofWorkflows(cronFields.successfulJobsHistoryLimit),
  failedJobsHistoryLimit: ofWorkflows(cronFields.failedJobsHistoryLimit),
  startingDeadlineSeconds: ofWorkflows(startingDeadline(1)),
  notify: optional(notifyShape),
  scheduleArguments: optional(
    mapOf<ScheduleValue>(
      { type: 'string', enum: [...scheduleValues] },
      'Arguments that depend on the time of the run, by parameter name. ScheduledTime is the time for which the run is scheduled, in RFC 3339 format and UTC. ScheduledDate is its date (YYYY-MM-DD) in spec.timeZone. PreviousTime and PreviousDate are the same for the preceding time of the schedule.',
    ),
  ),
  workflowSpec: workflowSpecShape,
});

const cronWorkflowStatusShape = describedObject(
  'The most recently observed state of the CronWorkflow. Set by its controllers.',
  {
    active: optional(
      list(
        closedObject({ name: text('The name of the workflow.'), uid: text('The UID of the workflow.') }),
        'The workflows that have not finished, except those of backfills.',
      ),
    ),
    lastScheduleTime: optional(time('The most recent scheduled time that has had a run.')),
    lastSuccessfulTime: optional(time('The time at which a workflow last completed successfully.')),
    nextScheduleTime: optional(time('The time at which the next workflow is due.')),
    lastFailure: optional(
      describedObject('The most recent workflow that failed. This field remains set after it is deleted.', {
        workflow: text('The name of the workflow.'),
        time: time('The time at which the workflow failed.'),
        reason: text('A machine-readable CamelCase reason for the failure.'),
        message: text('A human-readable explanation of why the workflow failed, or why it did not start.'),
      }),
    ),
    startedRanges: optional(
      list(
        closedObject({
          from: time('The first scheduled time of the range.'),
          to: time('The last scheduled time of the range.'),
          schedule: text('The value of spec.schedule when the workflows started.'),
          timeZone: optional(text('The value of spec.timeZone when the workflows started.')),
        }),
        'The scheduled times for which the schedule or a backfill has started a workflow. Backfills skip these times.',
        { maxItems: maxStartedRanges },
      ),
    ),
    prunedUntil: optional(
      time(
        'Set once startedRanges has overflowed: the end of the latest range that was removed. A backfill must set rerun to run this time or an earlier one.',
      ),
    ),
    author: optional(authorShape),
    notifications: optional(notificationsShape),
  },
);

const description = 'Runs a workflow on a repeating schedule.';

const cronWorkflowShape = objectShape(names.CronWorkflow, description, {
  spec: cronWorkflowSpecShape,
  status: withDefault(cronWorkflowStatusShape, {}),
});

export type CronWorkflow = Static<typeof cronWorkflowShape>;

export const workflowSpecPath = 'spec.workflowSpec';

export const cronWorkflowKind = defineKind<CronWorkflow>({
  ...names.CronWorkflow,
  schema: cronWorkflowShape,
  columns: [
    ...cronColumns<CronWorkflow>({ noTimeZone: 'UTC', suspended: (isSuspended) => isSuspended }),
    wideOnly(
      textColumn(
        'Next Schedule',
        'The time at which the next workflow is due.',
        ({ status }) => status.nextScheduleTime,
      ),
    ),
  ],
  strategy: {
    nameError: cronNameError,
    applyDefaults: ({ spec }) => defaultWorkflowSpec(spec.workflowSpec),
    validate: cronWorkflowCauses,
    validateStatus: authorCauses,
    warnings: ({ spec }) => definitionWarnings(spec.workflowSpec, workflowSpecPath),
  },
});

const ttlCause = forbidden(
  `${workflowSpecPath}.ttlSecondsAfterFinished`,
  'may not be set, because a run could be deleted before its result is recorded; use spec.successfulJobsHistoryLimit and spec.failedJobsHistoryLimit instead',
);

function cronWorkflowCauses(cron: CronWorkflow, old?: CronWorkflow): Cause[] {
  const { spec } = cron;
  const timing = timingCauses(spec, old?.spec);
  if (timing.length > 0) return timing;
  const repeated = Object.keys(spec.scheduleArguments ?? {}).filter((name) =>
    Object.hasOwn(spec.workflowSpec.arguments ?? {}, name),
  );
  return [
    ...notifyCauses(spec.notify, 'spec.notify'),
    ...(spec.workflowSpec.ttlSecondsAfterFinished === undefined ? [] : [ttlCause]),
    ...repeated.map((name) => ({
      field: `spec.scheduleArguments.${name}`,
      message: `is also set in ${workflowSpecPath}.arguments; remove one of them`,
    })),
    ...runCauses(cron, (run) => workflowSpecCauses(run, workflowSpecPath)),
  ];
}

/** Checks the spec of a sample run, and reports a cause about a schedule argument at the field that sets it. */
export function runCauses(
  cron: CronWorkflow,
  check: (spec: CronWorkflow['spec']['workflowSpec']) => Cause[],
): Cause[] {
  const fields = new Map(
    Object.keys(cron.spec.scheduleArguments ?? {}).map((name) => [
      `${workflowSpecPath}.arguments.${name}`,
      `spec.scheduleArguments.${name}`,
    ]),
  );
  return check(cronWorkflowDraft(cron, Date.UTC(2030, 0)).spec).map((cause) => ({
    ...cause,
    field: fields.get(cause.field) ?? cause.field,
  }));
}
