/** The decisions of the workflow controller about one step, and about the result of a run. Pure functions. */
import { desiredTaskCount } from '../../../api/kinds/jobs/job-state.ts';
import type { EndpointSlice, Job, Task, Workflow } from '../../../api/kinds/resources.ts';
import { taskAddress } from '../../../api/kinds/tasks/task-address.ts';
import { approvalDeadlineMs } from '../../../api/kinds/workflows/actions.ts';
import type { WorkflowStep } from '../../../api/kinds/workflows/definition.ts';
import { isUnsuccessful, isWorkflowFinished } from '../../../api/kinds/workflows/workflow-state.ts';
import type { StepStatus, WorkflowStatus } from '../../../api/kinds/workflows/workflow-status.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';

/** A step together with its current status. */
export interface StepState {
  readonly step: WorkflowStep;
  readonly isService: boolean;
  readonly status: StepStatus;
}

export type StepChange = Partial<Omit<StepStatus, 'name'>>;

/**
 * Annotation on Job, set by the workflow controller. Marks a job that is suspended permanently. A value says why
 * the service failed.
 */
export const stoppedAnnotation = 'gantry.dev/stopped-by-workflow';

export const stopped: StepChange = {
  phase: 'Failed',
  reason: 'Stopped',
  message: 'the workflow was stopped',
};

/** Returns why a step is skipped, or undefined if it may run. All `predecessors` must have ended or be ready. */
export function skipReason({ when }: WorkflowStep, predecessors: readonly StepState[]): string | undefined {
  if (when === 'Ended' || predecessors.length === 0) return undefined;
  const isBlocked = predecessors.some(({ step, status }) => isUnsuccessful(step, status));
  if (when === 'Failed')
    return isBlocked || predecessors.some(({ status }) => status.phase === 'Failed')
      ? undefined
      : 'ConditionNotMet';
  if (isBlocked) return 'DependencyFailed';
  // The step is skipped if all steps before it were skipped. Ignore service steps here if there are others,
  // because a service runs whichever branch is taken.
  const branches = predecessors.filter(({ isService }) => !isService);
  const deciding = branches.length > 0 ? branches : predecessors;
  return deciding.some(({ status }) => status.phase !== 'Skipped') ? undefined : 'ConditionNotMet';
}

export function decideApproval(
  { step, status }: StepState,
  { isStopping, nowMs }: { isStopping: boolean; nowMs: number },
): StepChange | undefined {
  if (status.approval) {
    const { decision, user, comment, time } = status.approval;
    const message = `${decision.toLowerCase()} by ${user}${comment ? `: ${comment}` : ''}`;
    const phase = decision === 'Approved' ? 'Complete' : 'Failed';
    return { phase, reason: decision, message, completionTime: time };
  }
  if (isStopping) return stopped;
  if (nowMs < approvalDeadlineMs(step, status)) return undefined;
  const message = `nobody approved it within ${step.approval?.timeoutSeconds} seconds`;
  return { phase: 'Failed', reason: 'TimedOut', message };
}

/** What to do about a running step's job: change the step's status, suspend the job, or nothing. */
export type JobDecision = { change: StepChange } | { suspend: { failure: string } } | undefined;

export function decideBatchJob(job: Job, isStopping: boolean): JobDecision {
  const { conditions, completionTime } = job.status;
  const ended = completionTime === undefined ? {} : { completionTime };
  if (conditionOf(conditions, 'Complete')?.status === 'True')
    return { change: { phase: 'Complete', ...ended } };
  const { status, reason = 'JobFailed', message = '' } = conditionOf(conditions, 'Failed') ?? {};
  if (status === 'True') return { change: { phase: 'Failed', reason, message, ...ended } };
  if (!isStopping) return undefined;
  if (!job.spec.suspend) return { suspend: { failure: '' } };
  return hasNoTasks(job) ? { change: stopped } : undefined;
}

interface ServiceState {
  isReady: boolean;
  isNeeded: boolean;
  isStopping: boolean;
  /** Reads all tasks and EndpointSlices of the job, so it is called only when the step could become ready. */
  isPublished: () => boolean;
}

/**
 * Returns whether the EndpointSlices, from which nodes answer DNS queries, list all tasks of a service step. They
 * lag behind the job's status. Tasks on simulated nodes have no address, and are never listed.
 */
export function isServicePublished(
  job: Job,
  tasks: readonly Task[],
  slices: readonly EndpointSlice[],
): boolean {
  if (tasks.every((task) => taskAddress(task) === undefined)) return true;
  const ready = slices.flatMap(({ endpoints }) => endpoints.filter(({ conditions }) => conditions?.ready));
  return new Set(ready.map(({ hostname }) => hostname)).size >= desiredTaskCount(job);
}

export function decideServiceJob(
  job: Job,
  { isReady, isNeeded, isStopping, isPublished }: ServiceState,
): JobDecision {
  const failure = job.metadata.annotations?.[stoppedAnnotation];
  if (failure !== undefined && job.spec.suspend) {
    if (!hasNoTasks(job)) return undefined;
    if (failure !== '') return { change: { phase: 'Failed', reason: 'ServiceNotReady', message: failure } };
    return { change: isReady || !isStopping ? { phase: 'Complete' } : stopped };
  }
  if (!isNeeded || (isStopping && !isReady)) return { suspend: { failure: '' } };
  if (isReady) return undefined;
  if ((job.status.readyReplicas ?? 0) >= desiredTaskCount(job) && isPublished())
    return { change: { ready: true } };
  const { status, message } = conditionOf(job.status.conditions, 'Progressing') ?? {};
  return status === 'False' ? { suspend: { failure: message || 'it did not become ready' } } : undefined;
}

function hasNoTasks({ metadata, status }: Job): boolean {
  const { observedGeneration = 0, replicas = 0, terminating = 0 } = status;
  return observedGeneration >= (metadata.generation ?? 0) && replicas + terminating === 0;
}

/** Returns the final status of a step whose sub-workflow has finished, or undefined while the sub-workflow runs. */
export function decideSubWorkflow(
  child: Workflow,
  { status }: StepState,
  isStopping: boolean,
): StepChange | undefined {
  const { retries: workflowRetries = 0, phase, conditions } = child.status;
  // After a retry, the cached sub-workflow may still show the failure from before the retry.
  if (!isWorkflowFinished(child) || workflowRetries < (status.workflowRetries ?? 0)) return undefined;
  if (phase === 'Complete') return { phase, workflowRetries };
  if (isStopping && child.status.stop) return { ...stopped, workflowRetries };
  const message = conditionOf(conditions, 'Failed')?.message ?? '';
  return { phase: 'Failed', reason: 'WorkflowFailed', message, workflowRetries };
}

export interface Failure {
  reason: string;
  message: string;
}

const maxNamedFailures = 5;

/** Returns why finished steps fail their workflow, or undefined if they do not. */
export function failureOf(steps: readonly StepState[], stop: WorkflowStatus['stop']): Failure | undefined {
  const unsuccessful = steps.filter(({ step, status }) => isUnsuccessful(step, status));
  if (unsuccessful.length === 0) return undefined;
  if (stop && unsuccessful.some(({ status }) => status.reason === 'Stopped')) {
    const cause = stop.reason === 'Stopped' ? `by ${stop.user}` : 'because it exceeded activeDeadlineSeconds';
    return { reason: stop.reason, message: `the workflow was stopped ${cause}` };
  }
  const failed = unsuccessful.filter(({ status }) => status.phase === 'Failed');
  const named = failed
    .slice(0, maxNamedFailures)
    .map(({ status }) => `step ${status.name} failed: ${status.message ?? ''}`);
  const more = failed.length - named.length;
  return {
    reason: 'StepsEnded',
    message: [...named, ...(more > 0 ? [`${more} more failed`] : [])].join('; '),
  };
}
