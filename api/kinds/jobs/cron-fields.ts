/** What a CronJob of gantry.dev and one of batch/v1 have alike: when jobs start, and how many are kept. */

import { humanDuration } from '../../../lib/duration.ts';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { ageColumn, type Column, nameColumn } from '../define-kind.ts';
import { count, flag, oneOf, optional, text, time, withDefault } from '../shapes.ts';
import { scheduleProblem, timeZoneProblem } from './cron-schedule.ts';

export const cronFields = {
  schedule: text(
    'When to start a job: minute, hour, day of the month, month and day of the week (days of either kind count), or @hourly, @daily, @weekly, @monthly, @yearly, or @every 1h30m, counted from its creation.',
  ),
  timeZone: optional(
    text('Time zone of the schedule, such as Europe/Berlin. Default: UTC.', { minLength: 1 }),
  ),
  suspend: optional(flag('If true, no job is started. Jobs that run are not stopped.')),
  concurrencyPolicy: withDefault(
    oneOf(
      ['Allow', 'Forbid', 'Replace'],
      'What happens when it is time and the last job still runs: Allow runs both, Forbid waits until it has ended, Replace ends it.',
    ),
    'Allow',
  ),
  successfulJobsHistoryLimit: withDefault(count('How many jobs that are complete are kept.'), 3),
  failedJobsHistoryLimit: withDefault(count('How many jobs that failed are kept.'), 1),
};

export const startingDeadline = (minimum: number) =>
  optional(
    count(
      'A job that could not be started for so long is left out. Default: the last one is always made up for.',
      {
        minimum,
      },
    ),
  );

export const cronTimes = {
  lastScheduleTime: optional(time('The time on the schedule that last made a job.')),
  lastSuccessfulTime: optional(time('When a job was last complete.')),
};

/** Its jobs' names add `-<minutes>`. */
const maxNameLength = 52;

export const cronNameError = (name: string): string | undefined => dnsLabelError(name, maxNameLength);

interface Timed {
  schedule: string;
  timeZone?: string;
}

export function timingCauses({ schedule, timeZone }: Timed): Cause[] {
  return [
    ...problem('spec.schedule', schedule, scheduleProblem),
    ...(timeZone === undefined ? [] : problem('spec.timeZone', timeZone, timeZoneProblem)),
  ];
}

function problem(field: string, value: string, check: (value: string) => string | undefined): Cause[] {
  const message = check(value);
  return message === undefined ? [] : [{ field, message: `${JSON.stringify(value)} ${message}` }];
}

interface Scheduled extends KubeObject {
  spec: Timed & { suspend?: boolean };
  status: { active?: readonly unknown[]; lastScheduleTime?: string };
}

interface Words {
  noTimeZone: string;
  /** No job was started yet. */
  never?: string;
  suspended: (isSuspended: boolean) => boolean | string;
}

/** Each kind has its own words for what is not said. */
export function cronColumns<T extends Scheduled>({ noTimeZone, never, suspended }: Words): Column<T>[] {
  return [
    nameColumn,
    { name: 'Schedule', type: 'string', description: 'When jobs start.', cell: ({ spec }) => spec.schedule },
    {
      name: 'Timezone',
      type: 'string',
      description: 'Time zone of the schedule.',
      cell: ({ spec }) => spec.timeZone ?? noTimeZone,
    },
    {
      name: 'Suspend',
      type: 'boolean',
      description: 'Whether no job is started.',
      cell: ({ spec }) => suspended(spec.suspend ?? false),
    },
    {
      name: 'Active',
      type: 'integer',
      description: 'Jobs that run.',
      cell: ({ status }) => status.active?.length ?? 0,
    },
    {
      name: 'Last Schedule',
      type: 'string',
      description: 'Since the last time that made a job.',
      cell: ({ status: { lastScheduleTime: last } }, nowMs) =>
        last === undefined ? never : humanDuration(nowMs - Date.parse(last)),
    },
    ageColumn,
  ];
}
