/** Describes a CronJob field by field, with its notifications as a table. */
import type { CronJob } from '../../api/kinds/resources.ts';
import { describeAny } from './generic.ts';
import { notificationEntries } from './notifications.ts';
import type { Entry } from './outline.ts';

export function describeCronJob(cronJob: CronJob, nowMs: number): Entry[] {
  const { notifications, ...status } = cronJob.status;
  const rest = { ...cronJob, status };
  return [...describeAny(rest, nowMs), ...notificationEntries(notifications, nowMs)];
}
