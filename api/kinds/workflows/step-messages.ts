/** Says in one line what each step of a workflow does, waits for, or ended with. Pure functions. */

import { someNames } from '../../../lib/name-list.ts';
import { awaitsApproval, type StepSummary } from './step-summaries.ts';
import type { Workflow } from './workflow.ts';
import { definitionOf, isOver } from './workflow-state.ts';

/** Returns a function that gives the message of any of `steps`. The message may be empty. */
export function stepMessages(
  workflow: Workflow,
  steps: readonly StepSummary[],
): (step: StepSummary) => string {
  const byName = new Map(steps.map((step) => [step.name, step]));
  const hasMainEnded = steps.every((step) => step.isExitHandler || isOver(step));
  const running = steps.filter(({ phase }) => phase === 'Running').length;
  const { parallelism = Number.POSITIVE_INFINITY } = definitionOf(workflow);
  const dependencies = ({ after }: StepSummary, matches: (other: StepSummary) => boolean): string =>
    someNames(after.filter((name) => byName.has(name) && matches(byName.get(name)!)));

  const whyWaiting = (step: StepSummary): string => {
    if (step.message) return `cannot start: ${step.message}`;
    const unfinished = dependencies(step, (other) => !isOver(other) && other.ready !== true);
    if (unfinished !== '') return `waits for ${unfinished}`;
    if (step.isExitHandler && !hasMainEnded) return 'runs after all other steps';
    if (workflow.spec.suspend) return 'the workflow is suspended';
    if (running >= parallelism) return `waits for a running step to end (parallelism is ${parallelism})`;
    return 'the controller has not started it yet';
  };
  const whySkipped = (step: StepSummary): string => {
    if (step.reason === 'Stopped') return 'the workflow was stopped';
    if (step.message) return step.message;
    const blockers = dependencies(step, ({ phase }) => phase === 'Failed' || phase === 'Skipped');
    if (step.reason === 'ConditionNotMet' && blockers === '') return 'its condition was not met';
    return `depends on ${blockers}, which did not complete`;
  };
  return (step) => {
    if (step.phase === 'Waiting') return whyWaiting(step);
    if (step.phase === 'Skipped') return whySkipped(step);
    return startedMessage(step);
  };
}

function startedMessage(step: StepSummary): string {
  const { type, phase, approval, ready, message, reason, definition } = step;
  if (awaitsApproval(step)) {
    const { message: question, users = [], groups = [], preventSelfApproval } = definition.approval ?? {};
    const approvers = [...users, ...groups.map((group) => `group ${group}`)];
    const by = approvers.length > 0 ? ` by ${someNames(approvers)}` : '';
    return `waits for approval${by}${preventSelfApproval ? ', not by an author of the run' : ''}${question ? `: ${question}` : ''}`;
  }
  if (approval)
    return `${approval.decision.toLowerCase()} by ${approval.user}${approval.comment ? `: ${approval.comment}` : ''}`;
  if (step.cached && phase === 'Complete') return 'result taken from the cache';
  if (type === 'Service' && phase === 'Running') return ready ? 'ready' : 'not ready yet';
  return message ?? (phase === 'Failed' ? reason : undefined) ?? '';
}
