/**
 * Summarizes the health of a job's tasks in `status.problem` and `status.outages`. The status also remembers
 * why a task went down, because its replacement shows no trace of that. Pure functions.
 *
 * Invariant: a job that starts, scales or rolls out normally gets neither field, and so no extra writes.
 */
import { minRepeatedOutages, notQueuedReason } from '../../../api/kinds/jobs/job-health.ts';
import {
  admittedTasks,
  desiredTaskCount,
  isFinished,
  taskExitedReason,
} from '../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../api/kinds/resources.ts';
import { containerStatusesOf, repeatedCrashOf } from '../../../api/kinds/tasks/container-health.ts';
import { observedTaskHealth, unschedulableReasons } from '../../../api/kinds/tasks/task-health.ts';
import { disruptionCondition } from '../../../api/kinds/tasks/task-phase.ts';
import { conditionOf, type Explanation } from '../../../api/meta/conditions.ts';
import { isProblem, unprocessedGraceMs } from '../../../api/meta/health.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { NextDeadline } from '../../../lib/next-deadline.ts';
import { waitStart } from '../../toolkit/wait-start.ts';
import { exitsOf } from './exited-tasks.ts';
import { runsStatefulSet } from './stateful-set-order.ts';
import type { TaskFacts } from './task-facts.ts';

type Status = Job['status'];
type Outages = Status['outages'];

interface Observed {
  /** The job with its stored status. */
  job: Job;
  /** The new status, so far without a problem. */
  status: Status;
  facts: readonly TaskFacts[];
  time: NextDeadline;
}

const forgetOutagesMs = 300_000;
const maxMessageLength = 500;

export function withProblem(observed: Observed): Status {
  const { job, status, time } = observed;
  if (job.spec.suspend || isFinished({ status })) return status;
  const isBatch = job.spec.type === 'Batch';
  const { cause = queueProblem(observed), outages } = isBatch
    ? { cause: taskProblem(observed), outages: undefined }
    : serviceProblem(observed);
  if (!cause) return outages ? { ...status, outages } : status;
  const state = (isBatch ? status.running : status.readyReplicas) ? 'Degraded' : 'Unavailable';
  const { problem: before } = job.status;
  // Keep `since` if a job keeps crashing. It alternates between Degraded and Unavailable, but the problem is the same.
  const continues = before && (before.state === state || repeatedCause(outages) || hasCrashLoop(observed));
  const since = continues ? before.since : timestamp(time.nowMs);
  const { reason, message } = cause;
  return { ...status, problem: { state, reason, message, since }, ...(outages ? { outages } : {}) };
}

function hasCrashLoop({ facts, time }: Observed): boolean {
  return facts.some(
    ({ live, task }) =>
      live && containerStatusesOf(task).some(repeatedCrashOf) && isProblem(observedTaskHealth(task, time)),
  );
}

/**
 * Returns a problem with the job's queue. The queue controller writes `status.admission` to every job of an existing
 * queue, even if the job must wait, so a job without that field probably names a missing queue.
 */
function queueProblem({ job, status, time }: Observed): Explanation | undefined {
  const admitted = conditionOf(status.conditions, 'Admitted');
  if (admitted?.status !== 'False') return undefined;
  const { admission } = job.status;
  // The queue has revoked the admission of an unschedulable job, so no pending task is left to report the problem.
  if (admission?.unschedulable && admitted.reason === admission.unschedulable.reason)
    return { reason: 'Unschedulable', message: admission.unschedulable.message };
  if (admission?.refusal) return { reason: 'Unschedulable', message: admission.refusal };
  if (admission) return undefined;
  if (!time.isGraceOver(Date.parse(admitted.lastTransitionTime ?? ''), unprocessedGraceMs)) return undefined;
  return {
    reason: notQueuedReason,
    message: `queue ${job.spec.queue} has not processed the job; check that the Queue exists`,
  };
}

function serviceProblem(observed: Observed): { cause?: Explanation | undefined; outages?: Outages } {
  const { job, status } = observed;
  const { readyReplicas: ready = 0 } = status;
  const { complete, failure } = exitsOf(job, observed.facts);
  const wanted = wantedTasks({ ...job, status }) - complete;
  if (wanted <= 0) return {};
  if (failure) return { cause: { reason: taskExitedReason, message: failure } };
  const isShort = ready < wanted;
  const hasLostTask = isShort && ready < (job.status.readyReplicas ?? 0);
  const current =
    taskProblem(observed) ?? (hasLostTask && !isRollingOut(job) ? lossCause(observed) : undefined);
  // After a template change, drop the stored problem and outages, which describe the old template.
  if (status.templateHash !== job.status.templateHash) return { cause: current };
  const outages = outagesAfter(observed, hasLostTask ? current : undefined);
  const repeated = repeatedCause(outages);
  if (repeated && current?.reason === 'Evicted') return { cause: repeated, outages };
  return { cause: current ?? repeated ?? (isShort ? lastingCause(observed, ready) : undefined), outages };
}

/** Returns the stored problem, which lasts until the tasks are ready, or until placement for a scheduling problem. */
function lastingCause(observed: Observed, ready: number): Explanation | undefined {
  const { job, facts } = observed;
  const { problem, outages } = job.status;
  if (problem?.reason === notQueuedReason) return undefined;
  // Report no problem if the missing tasks are only waiting in their queue. The tasks of a job that is older than
  // its namespace's queue wait behind a scheduling gate.
  const missing = facts.filter((fact) => fact.live && !fact.ready);
  const areGated = missing.length > 0 && missing.every(({ task }) => task.spec.schedulingGates?.length);
  if (ready > 0 && (ready >= admittedTasks(job) || areGated) && problem?.reason !== 'Preempted')
    return undefined;
  // A service without any ready task is still down, but no longer because of what stopped its tasks.
  if (problem && areGated && ready === 0)
    return about(missing[0]!, {
      reason: 'SchedulingGated',
      message: 'waits for its queue or another scheduling gate',
    });
  if (unschedulableReasons.includes(problem?.reason ?? ''))
    return outages?.endTime === undefined ? outages : undefined;
  if (!problem || problem.reason === 'Preempted' || missing.length > 0 || admittedTasks(job) > 0)
    return problem;
  const message = `the job went down, and its new tasks wait for queue ${job.spec.queue}`;
  return queueProblem(observed) ?? { reason: 'WaitingInQueue', message };
}

/** A Deployment with the Recreate strategy scales its ReplicaSets to zero without changing the job's size. */
function wantedTasks(job: Job): number {
  const inSets = job.spec.update.replicaSets?.reduce((sum, { replicas }) => sum + replicas, 0);
  return Math.min(desiredTaskCount(job), inSets ?? Number.POSITIVE_INFINITY);
}

/** Returns whether the job itself may have stopped a ready task. */
function isRollingOut({ metadata, status }: Job): boolean {
  const isUnderway = conditionOf(status.conditions, 'Progressing')?.reason === 'TasksUpdating';
  return status.observedGeneration !== metadata.generation || (status.phase === 'Updating' && isUnderway);
}

/** Describes the unhealthy task with the lowest index, so that the message stays stable while other tasks change. */
function taskProblem({ job, facts, time }: Observed): Explanation | undefined {
  const replaced = new Set(
    facts.filter(({ live, succeeded }) => live || succeeded).map(({ index }) => index),
  );
  const awaitsRetry = ({ failed, disrupted, updated, index }: TaskFacts): boolean =>
    failed && updated && !replaced.has(index) && !(disrupted && job.spec.type === 'Batch');
  let first: { fact: TaskFacts; cause: Explanation } | undefined;
  for (const fact of facts) {
    if (!(fact.live || awaitsRetry(fact)) || (first && byIndex(first.fact, fact) < 0)) continue;
    const cause = observedTaskHealth(fact.task, time);
    if (isProblem(cause)) first = { fact, cause };
  }
  return first && withStatefulSetAdvice(job, first.fact, about(first.fact, first.cause));
}

/** A corrected template does not replace the broken pod of an ordered StatefulSet, which surprises users. */
function withStatefulSetAdvice(job: Job, { live, updated }: TaskFacts, cause: Explanation): Explanation {
  if (!live || updated || job.spec.identity?.order !== 'OneByOne' || !runsStatefulSet(job)) return cause;
  const advice = 'the update waits for this outdated pod, so delete the pod if it cannot recover';
  return { ...cause, message: `${cause.message}; ${advice}` };
}

function byIndex(left: TaskFacts, right: TaskFacts): number {
  return (
    left.index - right.index ||
    right.attempt - left.attempt ||
    left.task.metadata.name.localeCompare(right.task.metadata.name)
  );
}

function about({ task }: TaskFacts, { reason, message }: Explanation): Explanation {
  return { reason, message: `task ${task.metadata.name}: ${message || reason}`.slice(0, maxMessageLength) };
}

/** Explains the loss of a ready task if no current task has a problem. */
function lossCause({ job, facts, time }: Observed): Explanation {
  if (admittedTasks(job) < (job.status.readyReplicas ?? 0))
    return { reason: 'Preempted', message: `queue ${job.spec.queue} preempted tasks of the job` };
  const served = new Set(facts.filter(({ ready }) => ready).map(({ index }) => index));
  const down = facts.filter(({ own, index }) => own && !served.has(index)).sort(byIndex);
  const fact =
    down.find(({ isTerminating }) => isTerminating) ??
    down.find(({ task }) => task.status.phase === 'Running') ??
    down.find(({ live }) => !live);
  if (!fact) return { reason: 'TaskDeleted', message: 'a ready task was evicted or deleted' };
  const { status, spec } = fact.task;
  const current = observedTaskHealth(fact.task, time);
  if (isProblem(current)) return about(fact, current);
  if (!fact.isTerminating)
    return about(fact, { reason: 'NotReady', message: current.message || 'no longer ready' });
  const { reason = 'TaskDeleted', message = `evicted or deleted from node ${spec.nodeName}` } =
    conditionOf(status.conditions, disruptionCondition) ?? (fact.over ? {} : status);
  return about(fact, { reason, message });
}

/** `loss` is set if the job has just lost a ready task that it did not stop itself. */
function outagesAfter({ job, status, time }: Observed, loss: Explanation | undefined): Outages {
  const { outages: stored } = job.status;
  const isOver = ({ endTime = '' }: NonNullable<Outages>): boolean =>
    time.hasPassed(Date.parse(endTime) + forgetOutagesMs);
  let outages = stored && !isOver(stored) ? stored : undefined;
  if (loss && (!status.readyReplicas || loss.reason === 'Evicted'))
    outages = { count: (outages?.count ?? 0) + 1, ...loss };
  if (outages && status.readyReplicas)
    outages = { ...outages, endTime: waitStart(outages.endTime, time.nowMs) };
  return outages && !isOver(outages) ? outages : undefined;
}

function repeatedCause(outages: Outages): Explanation | undefined {
  if (!outages || outages.count < minRepeatedOutages) return undefined;
  const { count, reason, message } = outages;
  return reason === 'Evicted'
    ? { reason: 'RepeatedEvictions', message: `evicted ${count} times; most recently ${message}` }
    : { reason: 'RepeatedOutages', message: `went down ${count} times; most recently ${message}` };
}
