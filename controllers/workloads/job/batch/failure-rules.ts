/** Evaluates `podFailurePolicy` to decide how a failed task affects its job. Pure functions. */
import type { FailureRule } from '../../../../api/kinds/jobs/batch-policies.ts';
import type { Job, Task } from '../../../../api/kinds/resources.ts';
import { disruptionCondition } from '../../../../api/kinds/tasks/task-phase.ts';
import { conditionOf, isConditionTrue } from '../../../../api/meta/conditions.ts';

interface FailureRuleMatch {
  action: FailureRule['action'];
  /** Describes the matched rule, using the same wording as Kubernetes. */
  message: string;
}

/**
 * Returns the result of the first podFailurePolicy rule that matches the failed task, or undefined if none
 * matches.
 */
export function matchFailurePolicy({ spec }: Job, task: Task): FailureRuleMatch | undefined {
  if (!spec.podFailurePolicy || task.status.phase !== 'Failed') return undefined;
  for (const [index, rule] of spec.podFailurePolicy.rules.entries()) {
    const match = matchOf(rule, task);
    if (match === undefined) continue;
    const { action } = rule;
    return { action, message: `${match} matching ${action} rule at index ${index}` };
  }
  return undefined;
}

/**
 * Returns whether a task's failure is exempt from the job's retry count. If a rule in the job's failure
 * policy matches, the failure is exempt when that rule's action is Ignore. If no rule matches, it is exempt
 * when the task was disrupted, for example by an eviction.
 */
export function isIgnoredFailure(job: Job, task: Task): boolean {
  const verdict = matchFailurePolicy(job, task);
  return verdict ? verdict.action === 'Ignore' : isConditionTrue(task.status.conditions, disruptionCondition);
}

function matchOf({ onExitCodes, onPodConditions = [] }: FailureRule, task: Task): string | undefined {
  const { metadata, status } = task;
  const pod = `${metadata.namespace}/${metadata.name}`;
  if (onExitCodes) {
    const ended = exitsOf(task).find(
      ({ name, exitCode }) =>
        exitCode !== 0 &&
        [undefined, name].includes(onExitCodes.containerName) &&
        onExitCodes.values.includes(exitCode) === (onExitCodes.operator === 'In'),
    );
    return ended && `Container ${ended.name} for pod ${pod} failed with exit code ${ended.exitCode}`;
  }
  const condition = onPodConditions.find(
    (wanted) => conditionOf(status.conditions, wanted.type)?.status === wanted.status,
  );
  return condition && `Pod ${pod} has condition ${condition.type}`;
}

function exitsOf({ status }: Task): { name: string; exitCode: number }[] {
  return [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])].flatMap(
    ({ name, state }) => (state.terminated ? [{ name, exitCode: state.terminated.exitCode }] : []),
  );
}
