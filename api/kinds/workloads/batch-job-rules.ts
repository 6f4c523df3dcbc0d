/** Validates a batch/v1 Job, including its immutable fields. */
import { isDeepStrictEqual } from 'node:util';
import { sameJson } from '../../../lib/json.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import { requiredValue } from '../causes.ts';
import { rules } from '../field-rules.ts';
import { placementAnnotationCauses } from '../fleet/dispatch.ts';
import { policyCauses } from '../jobs/batch-policy-rules.ts';
import { maxJobNameLength } from '../jobs/job-labels.ts';
import { validateSelector } from '../selector-rules.ts';
import { between, domainPrefixedPath, maxLength } from '../value-rules.ts';
import type { BatchJob, BatchJobSpec } from './batch-job-spec.ts';
import { type PodTemplate, podTemplateCauses, selectorCauses } from './pod-template.ts';
import { withAllDefaults } from './template-defaults.ts';

export function batchJobCauses(job: BatchJob, old?: BatchJob): Cause[] {
  const { spec } = job;
  const causes = [
    ...batchSpecCauses(spec),
    ...podTemplateCauses(job, old),
    ...placementAnnotationCauses(job, old),
    ...(old ? changeCauses(job, old) : nameCauses(job)),
  ];
  if (spec.manualSelector && spec.selector === undefined) causes.push(requiredValue('spec.selector'));
  else if (spec.manualSelector || old) causes.push(...selectorCauses(job, old));
  else causes.push(...generatedSelectorCauses(job));
  return causes;
}

function nameCauses({ metadata: { name }, spec }: BatchJob): Cause[] {
  if (name.length > maxJobNameLength) {
    const message = `must be no more than ${maxJobNameLength} characters`;
    const labelCause = {
      field: 'spec.template.labels',
      message: `the value of the label job-name ${message}`,
    };
    return [{ field: 'metadata.name', message }, labelCause];
  }
  const hostname = `${name}-${(spec.completions ?? 0) - 1}`;
  const isInvalid = spec.completionMode === 'Indexed' && spec.completions! > 0 && hostname.length > 63;
  return causeIf(
    'metadata.name',
    isInvalid && `must be shorter, because a pod gets the host name ${hostname}`,
  );
}

/** Without `manualSelector`, a new Job may have only a selector that matches the labels that the server adds. */
function generatedSelectorCauses({ metadata: { name }, spec: { selector } }: BatchJob): Cause[] {
  if (selector === undefined) return [];
  const causes = validateSelector(selector, 'spec.selector');
  if (causes.length > 0 || matchesLabels(requirementsOf(selector), generatedLabels(name, 'new')))
    return causes;
  const message = 'may only be set if manualSelector is true; otherwise the server generates it';
  return [{ field: 'spec.selector', message }];
}

export const uidLabel = 'batch.kubernetes.io/controller-uid';

export function generatedLabels(name: string, uid: string): Record<string, string> {
  return { [uidLabel]: uid, 'batch.kubernetes.io/job-name': name, 'controller-uid': uid, 'job-name': name };
}

const maxIndexed = 100_000;
/** The limit if each index has its own back-off and the Job has more than `maxIndexed` completions. */
const maxOfLargeJob = 10_000;

function indexedMessages(spec: BatchJobSpec): Record<string, string | false> {
  const { completions, parallelism = 0, maxFailedIndexes, backoffLimitPerIndex } = spec;
  const isLarge = completions! > maxIndexed && backoffLimitPerIndex !== undefined;
  const limit = between(0, isLarge ? maxOfLargeJob : maxIndexed);
  return {
    completions: completions === undefined && 'Required value: when completion mode is Indexed',
    parallelism: limit(parallelism),
    maxFailedIndexes:
      maxFailedIndexes === undefined
        ? isLarge && `Required value: when completions is above ${maxIndexed}`
        : limit(maxFailedIndexes),
  };
}

const ownSpecCauses = rules<BatchJobSpec>([
  { managedBy: [domainPrefixedPath, maxLength(63)] },
  (spec: BatchJobSpec) => spec.completionMode === 'Indexed' && indexedMessages(spec),
  ({ template }: BatchJobSpec) => ({
    'template.spec.restartPolicy':
      template.spec.restartPolicy === 'Always' && 'Required value: valid values: "OnFailure", "Never"',
  }),
]);

/** Validates the spec of a Job, or of a CronJob's job template, apart from its pod template and selector. */
export function batchSpecCauses(spec: BatchJobSpec): Cause[] {
  return [...policyCauses({ completionMode: 'NonIndexed', ...spec }), ...ownSpecCauses(spec, 'spec')];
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
  const fixed = (template: PodTemplate): object =>
    isOpen ? withoutPlacement(withAllDefaults(template)) : withAllDefaults(template);
  if (!sameJson(fixed(spec.template), fixed(old.template))) changed.push('template');
  return changed.map((field) => ({ field: `spec.${field}`, message: 'field is immutable' }));
}

/**
 * Returns the part of a Job's pod template that can never change. Metadata and node placement fields are
 * omitted, because they may change before a suspended Job starts.
 */
function withoutPlacement(template: PodTemplate): object {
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
