/**
 * Fields, validation and columns shared by the gantry.dev CronJob and the batch/v1 CronJob: the schedule and
 * the job history limits.
 */

import { humanDuration } from '../../../lib/duration.ts';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { ageColumn, type Column, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { count, flag, oneOf, optional, text, time, withDefault } from '../shapes.ts';
import { neverDue, scheduleProblem, timeZoneProblem } from './cron-schedule.ts';

export const cronFields = {
  schedule: text(
    'The schedule in cron format: minute, hour, day of the month, month and day of the week. If both day fields are restricted, a day that matches either one counts. Also accepts @hourly, @daily, @weekly, @monthly, @yearly, and intervals such as @every 1h30m, counted from the creation of the CronJob.',
  ),
  timeZone: optional(
    text('The IANA time zone of the schedule, such as Europe/Berlin. Defaults to UTC.', { minLength: 1 }),
  ),
  suspend: optional(
    flag('If true, no new jobs are started. Jobs that are already running are not affected.'),
  ),
  concurrencyPolicy: withDefault(
    oneOf(
      ['Allow', 'Forbid', 'Replace'],
      'What to do when a run is due while the previous job is still running. Allow runs both jobs, Forbid delays the new job until the previous one finishes, and Replace terminates the previous job.',
    ),
    'Allow',
  ),
  successfulJobsHistoryLimit: withDefault(count('The number of successfully completed jobs to retain.'), 3),
  failedJobsHistoryLimit: withDefault(count('The number of failed jobs to retain.'), 1),
};

export const startingDeadline = (minimum: number) =>
  optional(
    count(
      'The number of seconds after its scheduled time within which a job must start. A run that misses this deadline is skipped. If unset, the most recent missed run is always started.',
      {
        minimum,
      },
    ),
  );

export const cronTimes = {
  lastScheduleTime: optional(time('The scheduled time of the most recent run that created a job.')),
  lastSuccessfulTime: optional(time('The time at which a job last completed successfully.')),
};

/**
 * The maximum length of a CronJob's name. It leaves space for the `-<minutes>` suffix that is appended to
 * name each of the CronJob's jobs.
 */
const maxNameLength = 52;

export const cronNameError = (name: string): string | undefined => dnsLabelError(name, maxNameLength);

interface Timed {
  schedule: string;
  timeZone?: string;
}

export function timingCauses(
  { schedule, timeZone }: Timed,
  old?: Timed,
  { mayNeverRun = false } = {},
): Cause[] {
  const found = scheduleProblem(schedule, old?.schedule);
  return [
    ...(mayNeverRun && found === neverDue ? [] : problem('spec.schedule', schedule, () => found)),
    ...(timeZone === undefined ? [] : problem('spec.timeZone', timeZone, timeZoneProblem)),
  ];
}

function problem(field: string, value: string, check: (value: string) => string | undefined): Cause[] {
  const message = check(value);
  return message === undefined
    ? []
    : [{ field, message: `${JSON.stringify(value.slice(0, 200))} ${message}` }];
}

interface Scheduled extends KubeObject {
  spec: Timed & { suspend?: boolean };
  status: { active?: readonly unknown[]; lastScheduleTime?: string };
}

interface CronColumnTexts {
  noTimeZone: string;
  /** The text to show if the CronJob has not scheduled a job yet. */
  never?: string;
  suspended: (isSuspended: boolean) => boolean | string;
}

/**
 * Returns the table columns for a CronJob kind. There are two such kinds, Gantry's own and that of
 * Kubernetes. They show different text for unset values, so the caller supplies that text.
 */
export function cronColumns<T extends Scheduled>({
  noTimeZone,
  never,
  suspended,
}: CronColumnTexts): Column<T>[] {
  return [
    nameColumn,
    textColumn('Schedule', 'The schedule in cron format.', ({ spec }) => spec.schedule),
    textColumn('Timezone', 'The time zone of the schedule.', ({ spec }) => spec.timeZone ?? noTimeZone),
    {
      name: 'Suspend',
      type: 'boolean',
      description: 'Whether new runs are suspended.',
      cell: ({ spec }) => suspended(spec.suspend ?? false),
    },
    integerColumn('Active', 'The number of running jobs.', ({ status }) => status.active?.length ?? 0),
    textColumn(
      'Last Schedule',
      'The time since the scheduled time of the most recent run that created a job.',
      ({ status: { lastScheduleTime: last } }, nowMs) =>
        last === undefined ? never : humanDuration(nowMs - Date.parse(last)),
    ),
    ageColumn,
  ];
}
