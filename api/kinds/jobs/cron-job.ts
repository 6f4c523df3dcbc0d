/**
 * CronJob runs a batch job on a repeating schedule. Its jobs are named `<cronjob>-<minutes since 1970>`, so
 * each scheduled time creates at most one job, even if the controller restarts or retries.
 */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { notificationsShape, notifyShape } from '../alerts/notify.ts';
import { notifyCauses } from '../alerts/notify-rules.ts';
import { defineKind, textColumn, wideOnly } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  describedObject,
  list,
  objectShape,
  optional,
  templateMetadata,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import {
  cronColumns,
  cronFields,
  cronNameError,
  cronTimes,
  startingDeadline,
  timingCauses,
} from './cron-fields.ts';
import { defaultJob, jobSpecShape, jobWarnings, validateJob } from './job.ts';

const jobTemplateShape = describedObject('The template for the job that is created on each run.', {
  metadata: templateMetadata('job'),
  spec: jobSpecShape,
});

const cronJobSpecShape = describedObject('The job to run, and its schedule.', {
  ...cronFields,
  startingDeadlineSeconds: startingDeadline(1),
  notify: optional(notifyShape),
  jobTemplate: jobTemplateShape,
});

const cronJobStatusShape = describedObject(
  'The most recently observed state of the CronJob. Set by the cron job controller.',
  {
    active: optional(
      list(
        closedObject({ name: text('The name of the job.'), uid: text('The UID of the job.') }),
        'The jobs of this CronJob that have not finished.',
      ),
    ),
    ...cronTimes,
    nextScheduleTime: optional(time('The time at which the next job is due.')),
    lastFailure: optional(
      describedObject('The most recent job that failed. This field remains set after that job is deleted.', {
        job: text('The name of the job.'),
        time: time('The time at which the job failed.'),
        reason: text('A machine-readable CamelCase reason for the failure.'),
        message: text(
          'A human-readable explanation of why the job failed, or why it missed its scheduled start.',
        ),
      }),
    ),
    notifications: optional(notificationsShape),
  },
);

const description = 'Runs a batch job on a repeating schedule.';

const cronJobShape = objectShape(names.CronJob, description, {
  spec: cronJobSpecShape,
  status: withDefault(cronJobStatusShape, {}),
});

export type CronJob = Static<typeof cronJobShape>;

export const cronJobKind = defineKind<CronJob>({
  ...names.CronJob,
  schema: cronJobShape,
  columns: [
    ...cronColumns<CronJob>({ noTimeZone: 'UTC', suspended: (isSuspended) => isSuspended }),
    wideOnly(
      textColumn(
        'Next Schedule',
        'The time at which the next job is due.',
        ({ status }) => status.nextScheduleTime,
      ),
    ),
  ],
  strategy: {
    nameError: cronNameError,
    applyDefaults: ({ spec }) => defaultJob(spec.jobTemplate),
    validate: ({ spec }, old) => [
      ...timingCauses(spec, old?.spec),
      ...notifyCauses(spec.notify, 'spec.notify'),
      ...jobCauses(spec),
    ],
    warnings: ({ spec }) => jobWarnings(spec.jobTemplate.spec, 'spec.jobTemplate.spec'),
  },
});

function jobCauses({ jobTemplate }: CronJob['spec']): Cause[] {
  const at = 'spec.jobTemplate';
  if (jobTemplate.spec.type !== 'Batch')
    return [{ field: `${at}.spec.type`, message: 'must be Batch, because other job types never finish' }];
  if (jobTemplate.spec.after)
    return [
      {
        field: `${at}.spec.after`,
        message: 'may not be set in a CronJob; use a CronWorkflow to run steps in order on a schedule',
      },
    ];
  return validateJob(jobTemplate).map((cause) => ({ ...cause, field: `${at}.${cause.field}` }));
}
