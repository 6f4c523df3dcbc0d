/** Validates a batch/v1 Job, including its immutable fields. */
import { isDeepStrictEqual } from 'node:util';
import type { Cause } from '../../meta/api-error.ts';
import { qualifiedNameError } from '../../meta/names.ts';
import { requiredValue } from '../causes.ts';
import { placementAnnotationCauses } from '../fleet/dispatch.ts';
import { policyCauses } from '../jobs/batch-policy-rules.ts';
import { maxJobNameLength } from '../jobs/job-labels.ts';
import type { BatchJob, BatchJobSpec } from './batch-job-spec.ts';
import { selectorCauses, templateCauses } from './pod-template.ts';

export function batchJobCauses(job: BatchJob, old?: BatchJob): Cause[] {
  const { metadata, spec } = job;
  const causes = [...batchSpecCauses(spec, old?.spec), ...placementAnnotationCauses(job, old)];
  if (metadata.name.length > maxJobNameLength)
    causes.push({ field: 'metadata.name', message: `must be no more than ${maxJobNameLength} characters` });
  if (spec.manualSelector && spec.selector === undefined) causes.push(requiredValue('spec.selector'));
  else if (spec.manualSelector || old) causes.push(...selectorCauses(job, old));
  else if (spec.selector)
    causes.push({
      field: 'spec.selector',
      message: 'may only be set if manualSelector is true; otherwise the server generates it',
    });
  return old ? [...causes, ...changeCauses(job, old)] : causes;
}

/** Validates the spec of a Job, or of a CronJob's job template. */
export function batchSpecCauses(spec: BatchJobSpec, old?: BatchJobSpec): Cause[] {
  const causes = [...policyCauses(spec), ...templateCauses({ spec }, old?.template)];
  const { restartPolicy } = spec.template.spec;
  if (restartPolicy === 'Always')
    causes.push(requiredValue('spec.template.spec.restartPolicy', 'valid values: "OnFailure", "Never"'));
  if (spec.completionMode === 'Indexed' && spec.parallelism !== undefined && spec.completions === undefined)
    causes.push(requiredValue('spec.completions', 'when completion mode is Indexed'));
  if (spec.managedBy !== undefined && !(spec.managedBy.includes('/') && !qualifiedNameError(spec.managedBy)))
    causes.push({
      field: 'spec.managedBy',
      message: 'must be a domain-prefixed path (such as "acme.io/foo")',
    });
  return causes;
}

const fixedFields = [
  'completionMode',
  'podFailurePolicy',
  'backoffLimitPerIndex',
  'successPolicy',
  'managedBy',
] as const;

function changeCauses({ spec }: BatchJob, { spec: old, status }: BatchJob): Cause[] {
  const changed: string[] = fixedFields.filter((field) => !isDeepStrictEqual(spec[field], old[field]));
  const isElastic = spec.completionMode === 'Indexed' && spec.completions === spec.parallelism;
  if (spec.completions !== old.completions && !isElastic) changed.push('completions');
  // The node placement fields may change while a Job is suspended and has never started. This lets a queueing
  // controller choose where the Job runs before resuming it.
  const isOpen = old.suspend === true && status.startTime === undefined;
  if (
    !isDeepStrictEqual(
      isOpen ? withoutPlacement(spec) : spec.template,
      isOpen ? withoutPlacement(old) : old.template,
    )
  )
    changed.push('template');
  return changed.map((field) => ({ field: `spec.${field}`, message: 'field is immutable' }));
}

/**
 * Returns the part of a Job's pod template that can never change. Metadata and node placement fields are
 * omitted, because they may change before a suspended Job starts.
 */
function withoutPlacement({ template }: BatchJobSpec): object {
  const {
    nodeSelector: _selector,
    tolerations: _tolerations,
    affinity,
    schedulingGates: _gates,
    ...rest
  } = template.spec as BatchJobSpec['template']['spec'] & { affinity?: { nodeAffinity?: unknown } };
  const { nodeAffinity: _node, ...others } = affinity ?? {};
  return { ...rest, affinity: others };
}
