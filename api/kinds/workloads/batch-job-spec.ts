/**
 * Defines the TypeScript type of a batch/v1 Job, and the schema of its spec. A CronJob's job template uses
 * the same schema.
 */
import type { TSchema } from 'typebox';
import { mapValues } from '../../../lib/maps.ts';
import type { Condition } from '../../meta/conditions.ts';
import type { LabelSelector } from '../../meta/label-selector.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { type BatchPolicies, policyFields } from '../jobs/batch-policies.ts';
import { exactText } from '../kubernetes-shapes.ts';
import { type Changes, keepsEmpty, type Schema, withChanges } from '../pods/schema-changes.ts';
import { count, describedObject, flag, optional } from '../shapes.ts';
import { type PodTemplate, podTemplateShape, selectorShape } from './pod-template.ts';

export interface BatchJobSpec extends BatchPolicies {
  parallelism?: number;
  completions?: number;
  activeDeadlineSeconds?: number;
  backoffLimit?: number;
  ttlSecondsAfterFinished?: number;
  suspend?: boolean;
  selector?: LabelSelector;
  manualSelector?: boolean;
  managedBy?: string;
  template: PodTemplate;
}

export interface BatchJob extends KubeObject {
  spec: BatchJobSpec & { selector: LabelSelector };
  status: {
    active?: number;
    ready?: number;
    terminating?: number;
    succeeded?: number;
    failed?: number;
    completedIndexes?: string;
    failedIndexes?: string;
    startTime?: string;
    completionTime?: string;
    uncountedTerminatedPods?: Record<string, unknown>;
    conditions?: Condition[];
  };
}

const policyChanges: Changes = [
  [/^(completionMode|podReplacementPolicy)$|\.(containerName|succeededIndexes)$/, keepsEmpty],
  [/\.succeededCount$/, { minimum: 0 }],
];

const kubernetesPolicyFields = mapValues(policyFields, (field, name) =>
  optional(withChanges(field as unknown as Schema, policyChanges, name)),
);

const failurePolicyShape = kubernetesPolicyFields['podFailurePolicy'] as Schema;
/** As in Kubernetes, a policy may have no rules. */
const podFailurePolicy = optional<TSchema>({
  ...failurePolicyShape,
  properties: { rules: { ...failurePolicyShape.properties!['rules'], default: [] } },
});

export const batchJobSpecShape = describedObject('The desired state of the Job.', {
  parallelism: optional(count('The maximum number of pods that run at once. Defaults to 1.')),
  completions: optional(
    count(
      'The number of pods that must succeed. Defaults to 1 if parallelism is also unset. If only parallelism is set, the pods share a work queue: the Job is complete when one pod has succeeded and all pods have exited.',
    ),
  ),
  activeDeadlineSeconds: optional(
    count('The number of seconds that the Job may run before it is stopped and marked as failed.', {
      maximum: Number.MAX_SAFE_INTEGER,
    }),
  ),
  backoffLimit: optional(count('The number of pod failures allowed before the Job fails. Defaults to 6.')),
  ttlSecondsAfterFinished: optional(
    count('The number of seconds to keep the Job after it finishes. The Job is then deleted.'),
  ),
  ...kubernetesPolicyFields,
  podFailurePolicy,
  suspend: optional(flag('If true, running pods are terminated and no new ones are started.')),
  selector: optional(selectorShape),
  manualSelector: optional(
    flag('If true, the server does not generate the selector and the template labels.'),
  ),
  managedBy: optional(
    exactText('The external controller that manages the Job. If unset, the built-in controller does.'),
  ),
  template: podTemplateShape,
});
