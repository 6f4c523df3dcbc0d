/** Validates which fields and restart policies are allowed for each job type. */
import type { Cause } from '../../meta/api-error.ts';
import { policyFields } from './batch-policies.ts';
import { jobDataFields } from './job-data.ts';

type JobType = 'Service' | 'PerNode' | 'Batch';

interface Typed {
  type: JobType;
  template: { spec: { restartPolicy?: string } };
}

const batchOnly = [
  'completions',
  'distributed',
  'parallelism',
  'backoffLimit',
  'activeDeadlineSeconds',
  'ttlSecondsAfterFinished',
  ...Object.keys(policyFields),
  ...Object.keys(jobDataFields),
];

const disallowedFields: Readonly<Record<JobType, readonly string[]>> = {
  Service: batchOnly,
  PerNode: ['replicas', 'scale', 'identity', 'gang', ...batchOnly],
  Batch: ['replicas', 'scale', 'identity'],
};

export function typeCauses({ spec }: { spec: Typed }): Cause[] {
  const { type } = spec;
  const why = type === 'PerNode' ? ', which runs one task on every eligible node' : '';
  const causes: Cause[] = disallowedFields[type]
    .filter((field) => spec[field as keyof Typed] !== undefined)
    .map((field) => ({ field: `spec.${field}`, message: `may not be set in a ${type} job${why}` }));
  const isBatch = type === 'Batch';
  if (isBatch === (spec.template.spec.restartPolicy === 'Always')) {
    causes.push({
      field: 'spec.template.spec.restartPolicy',
      message: isBatch
        ? 'must be Never or OnFailure in a Batch job, because its tasks run to completion'
        : `must be Always in a ${type} job`,
      reason: 'FieldValueNotSupported',
    });
  }
  return causes;
}
