/**
 * CronJob (batch/v1): creates batch/v1 Jobs on a schedule. It shares its schedule syntax and its controller
 * (controllers/workloads/cron-job) with Gantry's own CronJob.
 */
import type { Cause } from '../../meta/api-error.ts';
import type { KubeObject, ObjectMeta } from '../../meta/object-meta.ts';
import { defineKind } from '../define-kind.ts';
import {
  cronColumns,
  cronFields,
  cronNameError,
  cronTimes,
  startingDeadline,
  timingCauses,
} from '../jobs/cron-fields.ts';
import { names } from '../names.ts';
import {
  closedObject,
  list,
  objectMetaShape,
  objectReferenceShape,
  objectShape,
  optional,
  withDefault,
} from '../shapes.ts';
import { batchSpecCauses } from './batch-job-rules.ts';
import { type BatchJobSpec, batchJobSpecShape } from './batch-job-spec.ts';
import { containerColumns, selectorColumn } from './columns.ts';
import { defaultPodTemplate } from './pod-template.ts';

export interface BatchCronJob extends KubeObject {
  spec: {
    schedule: string;
    timeZone?: string;
    suspend?: boolean;
    concurrencyPolicy: 'Allow' | 'Forbid' | 'Replace';
    startingDeadlineSeconds?: number;
    successfulJobsHistoryLimit: number;
    failedJobsHistoryLimit: number;
    jobTemplate: { metadata: Partial<ObjectMeta>; spec: BatchJobSpec };
  };
  status: {
    active?: { apiVersion?: string; kind?: string; namespace?: string; name?: string; uid?: string }[];
    lastScheduleTime?: string;
    lastSuccessfulTime?: string;
  };
}

const description = 'A CronJob creates batch/v1 Jobs on a schedule.';

const jobTemplateShape = closedObject(
  { metadata: withDefault(objectMetaShape, {}), spec: batchJobSpecShape },
  { description: 'The template for the Jobs that the CronJob creates.' },
);

export const batchCronJobKind = defineKind<BatchCronJob>({
  ...names.BatchCronJob,
  description,
  schema: objectShape(
    names.BatchCronJob,
    {
      spec: closedObject({
        ...cronFields,
        startingDeadlineSeconds: startingDeadline(0),
        jobTemplate: jobTemplateShape,
      }),
      status: withDefault(
        closedObject({
          active: optional(list(objectReferenceShape, 'The Jobs that have not finished.')),
          ...cronTimes,
        }),
        {},
      ),
    },
    description,
  ),
  statusSubresource: true,
  columns: [
    ...cronColumns<BatchCronJob>({
      noTimeZone: '<none>',
      never: '<none>',
      suspended: (isSuspended) => (isSuspended ? 'True' : 'False'),
    }),
    ...containerColumns<BatchCronJob>(({ spec }) => spec.jobTemplate.spec.template, 1),
    selectorColumn(() => undefined),
  ],
  strategy: {
    nameError: cronNameError,
    applyDefaults: ({ spec }) => {
      spec.suspend ??= false;
      defaultPodTemplate(spec.jobTemplate.spec.template);
    },
    validate: ({ spec }, old) => [
      ...timingCauses(spec, old?.spec),
      ...templateCauses(spec.jobTemplate.spec, old?.spec.jobTemplate.spec),
    ],
  },
});

function templateCauses(spec: BatchJobSpec, old?: BatchJobSpec): Cause[] {
  const causes = batchSpecCauses(spec, old);
  if (spec.selector || spec.manualSelector)
    causes.push({
      field: 'spec.selector',
      message: 'may not be set; the server generates a selector for each Job',
    });
  return causes.map(({ field, ...cause }) => ({ ...cause, field: `spec.jobTemplate.${field}` }));
}
