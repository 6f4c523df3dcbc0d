/**
 * CronJob: a job that is started again and again, whenever its schedule says so. Its jobs are named
 * `<cronjob>-<minutes since 1970>`, so each time makes one job at most, whatever happens to the controller.
 */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { notificationsShape, notifyShape } from '../alerts/notify.ts';
import { notifyCauses } from '../alerts/notify-rules.ts';
import { defineKind } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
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

const jobTemplateShape = closedObject(
  {
    metadata: templateMetadata('job'),
    spec: jobSpecShape,
  },
  { description: 'The template of every job.' },
);

const cronJobSpecShape = closedObject(
  {
    ...cronFields,
    startingDeadlineSeconds: startingDeadline(1),
    notify: optional(notifyShape),
    jobTemplate: jobTemplateShape,
  },
  { description: 'What to run, and when.' },
);

const cronJobStatusShape = closedObject(
  {
    active: optional(
      list(
        closedObject({ name: text('Name of the job.'), uid: text('Its uid.') }),
        'Jobs that have not ended.',
      ),
    ),
    ...cronTimes,
    nextScheduleTime: optional(time('When the next job is due.')),
    lastFailure: optional(
      closedObject(
        {
          job: text('Name of the job.'),
          time: time('When it failed.'),
          reason: text('One CamelCase word for machines.'),
          message: text('For people.'),
        },
        { description: 'The last job that failed, also when it is gone.' },
      ),
    ),
    notifications: optional(notificationsShape),
  },
  { description: 'What came of it, as last seen by the cron job controller.' },
);

const description = 'A batch job that is started whenever its schedule says so.';

const cronJobShape = objectShape(
  names.CronJob,
  { spec: cronJobSpecShape, status: withDefault(cronJobStatusShape, {}) },
  description,
);

export type CronJob = Static<typeof cronJobShape>;

export const cronJobKind = defineKind<CronJob>({
  ...names.CronJob,
  description,
  schema: cronJobShape,
  statusSubresource: true,
  columns: [
    ...cronColumns<CronJob>({ noTimeZone: 'UTC', suspended: (isSuspended) => isSuspended }),
    {
      name: 'Next Schedule',
      type: 'string',
      priority: 1,
      description: 'When the next job is due.',
      cell: ({ status }) => status.nextScheduleTime,
    },
  ],
  strategy: {
    nameError: cronNameError,
    applyDefaults: ({ spec }) => defaultJob(spec.jobTemplate),
    validate: ({ spec }) => [
      ...timingCauses(spec),
      ...notifyCauses(spec.notify, 'spec.notify'),
      ...jobCauses(spec),
    ],
    warnings: ({ spec }) => jobWarnings(spec.jobTemplate.spec, 'spec.jobTemplate.spec'),
  },
});

function jobCauses({ jobTemplate }: CronJob['spec']): Cause[] {
  const at = 'spec.jobTemplate';
  if (jobTemplate.spec.type !== 'Batch')
    return [{ field: `${at}.spec.type`, message: 'must be Batch: a Service never ends' }];
  return validateJob(jobTemplate).map((cause) => ({ ...cause, field: `${at}.${cause.field}` }));
}
