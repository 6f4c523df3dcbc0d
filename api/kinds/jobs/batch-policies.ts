/**
 * Schemas for the failure policy and the success policy of a batch job. The failure policy decides which task
 * failures count. The success policy decides when the job may finish even though some indexes have not
 * succeeded.
 *
 * The gantry.dev Job and the batch/v1 Job share these fields. batch-policy-rules.ts validates them, and
 * controllers/workloads/job/batch/failure-rules.ts applies them.
 */
import Type, { type Static, type TSchema } from 'typebox';
import { closedObject, count, describedObject, list, oneOf, optional, text, withDefault } from '../shapes.ts';

const exitCodesShape = describedObject(
  "Matches a failed task by its containers' exit codes. Containers that exited with code 0 are ignored.",
  {
    containerName: optional(
      text('Restricts the check to the container with this name. If unset, all containers are checked.'),
    ),
    operator: oneOf(
      ['In', 'NotIn'],
      'With In, the rule matches if an exit code is one of the values. With NotIn, it matches if the exit code is not one of them.',
    ),
    values: list(
      Type.Integer(),
      'The exit codes, in ascending order and without duplicates. 0 is not allowed with the In operator.',
      {
        minItems: 1,
        maxItems: 255,
      },
    ),
  },
);

const conditionShape = closedObject({
  type: text(
    'The condition type, such as DisruptionTarget, which is set when a task is terminated by a disruption such as node-pressure eviction.',
  ),
  status: withDefault(
    oneOf(['True', 'False', 'Unknown'], 'The status that the condition must have.'),
    'True',
  ),
});

const failureRuleShape = closedObject({
  action: oneOf(
    ['Count', 'FailIndex', 'FailJob', 'Ignore'],
    'The action to take when the rule matches. Count: count the failure as usual. FailIndex: fail the index without retrying. FailJob: fail the whole job. Ignore: retry without counting the failure.',
  ),
  onExitCodes: optional(exitCodesShape),
  onPodConditions: optional(
    list(conditionShape, 'Matches a failed task that has at least one of these conditions.', {
      maxItems: 20,
    }),
  ),
});

const successRuleShape = closedObject({
  succeededIndexes: optional(
    text('The indexes that count towards this rule, as ranges such as 0-3,7. Defaults to all indexes.'),
  ),
  succeededCount: optional(
    count('The number of indexes listed in succeededIndexes that must succeed. Defaults to all of them.', {
      minimum: 1,
    }),
  ),
});

export const policyFields = {
  completionMode: optional(
    oneOf(
      ['Indexed', 'NonIndexed'],
      'How completions are tracked. Indexed: each task gets its index in the JOB_COMPLETION_INDEX environment variable and in its hostname, <job name>-<index>. NonIndexed: the job is complete when `completions` tasks have succeeded. If a NonIndexed job leaves `completions` unset, its tasks (as many as `parallelism`) share a work queue: no new task starts after the first success, and the job is complete when all tasks have exited.',
    ),
  ),
  backoffLimitPerIndex: optional(
    count(
      'The number of failed attempts allowed for each completion index of an Indexed job. An index that exceeds the limit is marked as failed, and the other indexes continue.',
    ),
  ),
  maxFailedIndexes: optional(
    count(
      'The number of indexes that may fail before the job fails and its remaining tasks are terminated. Requires backoffLimitPerIndex.',
    ),
  ),
  podFailurePolicy: optional(
    describedObject('Specifies how to handle failed tasks, based on their exit codes and conditions.', {
      rules: list(
        failureRuleShape,
        'The rules, evaluated in order. The first rule that matches a failed task applies.',
        { maxItems: 20 },
      ),
    }),
  ),
  podReplacementPolicy: optional(
    oneOf(
      ['TerminatingOrFailed', 'Failed'],
      'When a replacement task may start: as soon as the previous task is terminating (TerminatingOrFailed), or only after it has fully terminated (Failed).',
    ),
  ),
  successPolicy: optional(
    describedObject('Specifies when the job is complete even though not every index has succeeded.', {
      rules: list(
        successRuleShape,
        'The success rules. The job succeeds as soon as any one of them is met.',
        { minItems: 1, maxItems: 20 },
      ),
    }),
  ),
} satisfies Record<string, TSchema>;

const policiesShape = closedObject(policyFields);
export type BatchPolicies = Static<typeof policiesShape>;
export type FailureRule = Static<typeof failureRuleShape>;
