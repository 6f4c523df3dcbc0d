/** The Gantry Job that a Job of batch/v1 wants: the same fields, and the template in a task's words. Pure. */
import { isDeepStrictEqual } from 'node:util';
import type { BatchJob, Job } from '../../api/kinds/resources.ts';
import type { Draft } from '../../client/client.ts';
import { belongingTo, taskTemplateOf } from '../workloads/job-of.ts';

type JobSpec = NonNullable<Draft<Job>['spec']>;

export function newJobSpec(batchJob: BatchJob, haveNetworks: boolean): JobSpec {
  const { metadata, spec } = batchJob;
  const { completionMode, podFailurePolicy, podReplacementPolicy, successPolicy, backoffLimitPerIndex } =
    spec;
  const template = taskTemplateOf(belongingTo(batchJob, spec.template), haveNetworks);
  // Where the Gantry Job has another name, its pods have not.
  const hostname = completionMode === 'Indexed' && !metadata.name.includes('.') ? metadata.name : undefined;
  return {
    type: 'Batch',
    ...changingFields(batchJob),
    completionMode,
    podFailurePolicy,
    podReplacementPolicy,
    successPolicy,
    backoffLimitPerIndex,
    template: hostname ? { ...template, spec: { hostname, ...template?.spec } } : template,
  } as JobSpec;
}

/** What is to change in a job that is there; undefined when it is as it should be. */
export function changedJobSpec(batchJob: BatchJob, { spec }: Job): JobSpec | undefined {
  const wanted = { ...spec, ...changingFields(batchJob) };
  return isDeepStrictEqual(spec, withoutUnset(wanted)) ? undefined : (wanted as JobSpec);
}

/** All others stay as they were when it began. Its ttlSecondsAfterFinished is that of the batch/v1 Job alone. */
function changingFields({ spec }: BatchJob) {
  const { parallelism, completions, backoffLimit, maxFailedIndexes, suspend, activeDeadlineSeconds } = spec;
  const deadline = activeDeadlineSeconds === undefined ? undefined : Math.max(1, activeDeadlineSeconds);
  return {
    parallelism,
    completions,
    backoffLimit,
    maxFailedIndexes,
    suspend,
    activeDeadlineSeconds: deadline,
  };
}

function withoutUnset(fields: object): object {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}
