/** Builds the batch/v1 Job that a CronJob creates, apart from its name. */
import { ownerReference, timestamp } from '../../meta/object-meta.ts';
import type { BatchCronJob } from './batch-cron-job.ts';
import type { BatchJob } from './batch-job.ts';

const scheduledAtAnnotation = 'batch.kubernetes.io/cronjob-scheduled-timestamp';

/** Builds the Job that a CronJob creates for the scheduled time `scheduledMs`. */
export function batchJobDraft(cronJob: BatchCronJob, scheduledMs: number) {
  const { jobTemplate, timeZone = 'UTC' } = cronJob.spec;
  const { labels = {}, annotations = {} } = jobTemplate.metadata;
  return {
    metadata: {
      namespace: cronJob.metadata.namespace ?? '',
      labels,
      annotations: { ...annotations, [scheduledAtAnnotation]: localTime(scheduledMs, timeZone) },
      ownerReferences: [ownerReference(cronJob)],
    },
    spec: jobTemplate.spec as BatchJob['spec'],
  };
}

/** Formats a time with the UTC offset of the time zone, such as `2026-12-24T03:00:00+01:00`. */
function localTime(epochMs: number, timeZone: string): string {
  const parts = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' }).formatToParts(
    epochMs,
  );
  const written = parts.find(({ type }) => type === 'timeZoneName')?.value ?? 'GMT';
  const [, sign, hours = 0, minutes = 0] = /^GMT([+-])(\d+):(\d+)/.exec(written) ?? [];
  if (sign === undefined) return timestamp(epochMs);
  const offsetMs = Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  if (offsetMs === 0) return timestamp(epochMs);
  return timestamp(epochMs + offsetMs).replace('Z', written.slice('GMT'.length));
}
