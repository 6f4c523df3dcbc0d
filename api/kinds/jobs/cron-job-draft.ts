/**
 * Builds the job for one run of a CronJob, without a name. Separate from cron-job.ts, so that clients need
 * not load the CronJob schema.
 */
import { ownerReference, timestamp } from '../../meta/object-meta.ts';
import type { CronJob } from './cron-job.ts';
import { scheduledAtAnnotation } from './job-labels.ts';

/**
 * Returns the job for one run of a CronJob. `forMs` is the scheduled time, or the time of a manual trigger.
 * This time is recorded in an annotation on the job and its tasks.
 */
export function cronJobDraft(cronJob: CronJob, forMs: number) {
  const { metadata, spec } = cronJob.spec.jobTemplate;
  const { namespace } = cronJob.metadata;
  const scheduledAt = { [scheduledAtAnnotation]: timestamp(forMs) };
  const ofTasks = spec.template.metadata;
  const template = {
    ...spec.template,
    metadata: { ...ofTasks, annotations: { ...ofTasks.annotations, ...scheduledAt } },
  };
  return {
    metadata: {
      ...metadata,
      ...(namespace === undefined ? {} : { namespace }),
      annotations: { ...metadata.annotations, ...scheduledAt },
      ownerReferences: [ownerReference(cronJob)],
    },
    spec: { ...spec, template },
  };
}
