/**
 * What users can do to a workflow: decide an approval, retry it and stop it. Each action is one change of the
 * status, so it takes effect completely or not at all. Pure functions, which throw ApiErrors.
 */
import { ApiError } from '../../meta/api-error.ts';
import { timestamp } from '../../meta/object-meta.ts';
import type { WorkflowDefinition, WorkflowStep } from './definition.ts';
import { serviceUsers } from './step-expressions.ts';
import { unknownName } from './values.ts';
import type { Workflow } from './workflow.ts';
import { definitionOf, isUnsuccessful, isWorkflowFinished, stepsOf } from './workflow-state.ts';
import type { StepStatus, WorkflowStatus } from './workflow-status.ts';

export interface ApprovalRequest {
  step: string;
  decision: 'Approved' | 'Rejected';
  comment?: string | undefined;
  user: { name: string; groups: readonly string[] };
}

/** Records a decision. The controller then ends the step. */
export function withDecision(workflow: Workflow, request: ApprovalRequest, nowMs: number): WorkflowStatus {
  const { step: name, decision, comment, user } = request;
  const { status } = workflow;
  const step = stepNamed(workflow, name);
  if (!step.approval) throw new ApiError('BadRequest', `step "${name}" is not an approval step`);
  requireApprover(step, user);
  if (decision === 'Approved' && step.approval.preventSelfApproval) refuseAuthor(workflow, step, user.name);
  const current = status.steps?.find((one) => one.name === name) ?? { name, phase: 'Waiting' };
  const obstacle = obstacleToDecision(step, current, nowMs) ?? (status.stop && 'is being stopped');
  if (obstacle) throw new ApiError('Conflict', `step "${name}" ${obstacle}`);
  const approval = { decision, user: user.name, time: timestamp(nowMs), ...(comment ? { comment } : {}) };
  return { ...status, steps: status.steps!.map((one) => (one === current ? { ...one, approval } : one)) };
}

function requireApprover({ name, approval }: WorkflowStep, user: ApprovalRequest['user']): void {
  const { users = [], groups = [] } = approval ?? {};
  if (users.length + groups.length === 0) return;
  if (users.includes(user.name) || user.groups.some((group) => groups.includes(group))) return;
  const allowed = [...users.map((one) => `user ${one}`), ...groups.map((one) => `group ${one}`)];
  throw new ApiError(
    'Forbidden',
    `user ${JSON.stringify(user.name)} may not decide step "${name}"; ask ${allowed.join(' or ')}`,
  );
}

/**
 * Throws ApiError Forbidden if the user could be approving their own run. Service accounts count as authors
 * unless the step lists them, because an author who may run tasks in the namespace can act as any of them.
 */
function refuseAuthor({ status }: Workflow, { name, approval }: WorkflowStep, user: string): void {
  const isAuthor = status.authors?.includes(user);
  const isUnlistedAccount = user.startsWith('system:serviceaccount:') && !approval?.users?.includes(user);
  if (!isAuthor && !isUnlistedAccount) return;
  const why = isAuthor ? 'is an author of the run' : 'is a service account that approval.users does not name';
  throw new ApiError(
    'Forbidden',
    `user ${JSON.stringify(user)} may not approve step "${name}", because the step has preventSelfApproval and the user ${why}; ask another user`,
  );
}

function obstacleToDecision(step: WorkflowStep, status: StepStatus, nowMs: number): string | undefined {
  const { approval, phase } = status;
  if (approval) return `was already ${approval.decision.toLowerCase()} by ${approval.user}`;
  if (phase === 'Waiting') return 'is not waiting for approval yet; the steps before it must finish first';
  if (phase !== 'Running') return `is no longer waiting for approval; it is ${phase}`;
  return nowMs >= approvalDeadlineMs(step, status) ? 'has timed out' : undefined;
}

/** Returns the time at which a started approval step times out, which may be infinity. */
export function approvalDeadlineMs({ approval }: WorkflowStep, { startTime = '' }: StepStatus): number {
  return Date.parse(startTime) + (approval?.timeoutSeconds ?? Number.POSITIVE_INFINITY) * 1000;
}

/** Asks the controller to stop the workflow. A repeated request changes nothing. */
export function withStop(workflow: Workflow, user: string, nowMs: number): WorkflowStatus {
  const { metadata, status } = workflow;
  if (isWorkflowFinished(workflow))
    throw new ApiError('Conflict', `workflow "${metadata.name}" has already finished; it is ${status.phase}`);
  return { stop: { reason: 'Stopped', user, time: timestamp(nowMs) }, ...status };
}

export interface RetryRequest {
  /** A step to run again even if it succeeded. */
  from?: string | undefined;
  /** The users on whose behalf the workflow is retried. They become its authors too. */
  users: readonly string[];
}

/** Makes a finished workflow run its unsuccessful steps again. */
export function withRetry(workflow: Workflow, { from, users }: RetryRequest, nowMs: number): WorkflowStatus {
  const { metadata, status } = workflow;
  if (from !== undefined) stepNamed(workflow, from);
  if (!isWorkflowFinished(workflow))
    throw new ApiError(
      'Conflict',
      `workflow "${metadata.name}" has not finished; wait for it, or stop it first`,
    );
  if (from === undefined && status.phase === 'Complete')
    throw new ApiError(
      'Conflict',
      `workflow "${metadata.name}" is complete; name a step to run it again from (gantry retry --from STEP)`,
    );
  const resets = decideResets(definitionOf(workflow), status.steps ?? [], from);
  const { completionTime: _time, outputs: _outputs, stop: _stop, conditions: _conditions, ...kept } = status;
  return {
    ...kept,
    phase: 'Running',
    startTime: timestamp(nowMs),
    ...(status.authors ? { authors: [...new Set([...status.authors, ...users])] } : {}),
    retries: (status.retries ?? 0) + 1,
    steps: (status.steps ?? []).map((step) => resetStatus(step, resets.get(step.name))),
  };
}

/**
 * How a retry treats a step. `Resume` keeps its finished work, because its inputs are unchanged. `Restart`
 * discards it.
 */
type Reset = 'Resume' | 'Restart';

function decideResets(
  definition: WorkflowDefinition,
  statuses: readonly StepStatus[],
  from: string | undefined,
): Map<string, Reset> {
  const known = new Map(statuses.map((status) => [status.name, status]));
  const resets = new Map<string, Reset>();
  const decide = (steps: readonly WorkflowStep[], restartsAll: boolean): void => {
    for (const step of steps) {
      const { name, after = [] } = step;
      if (restartsAll || name === from || after.some((other) => resets.has(other)))
        resets.set(name, 'Restart');
      else if (isUnsuccessful(step, known.get(name) ?? { name, phase: 'Skipped' }))
        resets.set(name, 'Resume');
    }
  };
  decide(definition.steps, false);
  decide(definition.onExit ?? [], resets.size > 0);
  // Visit later service steps first, because restarting one also restarts the earlier services that it needs.
  for (const [service, users] of [...serviceUsers(definition)].reverse())
    if ([...users].some((name) => resets.has(name))) resets.set(service, 'Restart');
  return resets;
}

function resetStatus(status: StepStatus, reset: Reset | undefined): StepStatus {
  if (!reset) return status;
  const { name, phase, startTime, workflowRetries } = status;
  const { attempt = 0 } = status;
  // A resumed fan-out skips the items that already have results.
  const done = reset === 'Resume' && status.results ? { results: status.results } : {};
  // Keep the record of the reused artifacts. If no other workflow refers to them, this workflow must delete
  // them.
  const held = status.reusedArtifacts ? { reusedArtifacts: status.reusedArtifacts } : {};
  const waiting = { name, phase: 'Waiting', ...(attempt > 0 ? { attempt } : {}), ...done, ...held } as const;
  if (reset === 'Resume' && workflowRetries !== undefined)
    return { ...waiting, workflowRetries: workflowRetries + (startTime === undefined ? 0 : 1) };
  const hasRun = phase !== 'Skipped' || workflowRetries !== undefined;
  return hasRun ? { ...waiting, attempt: attempt + 1 } : waiting;
}

function stepNamed(workflow: Workflow, name: string): WorkflowStep {
  const steps = stepsOf(definitionOf(workflow));
  const step = steps.find((one) => one.name === name);
  if (step) return step;
  const known = steps.map((one) => one.name);
  throw new ApiError('BadRequest', unknownName('step', name.slice(0, 100), known));
}
