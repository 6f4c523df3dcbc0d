/**
 * Plans a distributed job, whose members start and restart together. The current members are the tasks whose
 * attempt number equals `status.distributed.restarts`. A restart has three steps:
 *
 * 1. One status write records the cause, counts the failure and increments `restarts`.
 * 2. The tasks of earlier attempts are deleted.
 * 3. When none of them can still be running, the new members are created.
 *
 * Invariant: no task is deleted before its restart, or the job's end, is stored. Step 2 therefore never hides
 * the cause, and a controller that is killed at any point counts each restart once.
 */
import type { DistributedStatus } from '../../../../api/kinds/jobs/distributed.ts';
import { formatRanges, parseRanges } from '../../../../api/kinds/jobs/index-ranges.ts';
import { desiredTaskCount, jobDeadlineMs } from '../../../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../../../api/kinds/resources.ts';
import { invalidOutputReason } from '../../../../api/kinds/tasks/output-values.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { deadlineOutcome } from '../batch/batch-progress.ts';
import { matchFailurePolicy } from '../batch/failure-rules.ts';
import { deleteActiveTasks, remove } from '../deletions.ts';
import { type CreateTask, earlier, type Outcome, type Plan } from '../plan.ts';
import { retryDelayMs } from '../slots.ts';
import type { TaskFacts } from '../task-facts.ts';
import {
  disruptionOf,
  failureOf,
  isUnreachable,
  nodeLoss,
  pauseOf,
  type RestartCause,
} from './restart-cause.ts';

/** The state of the group, as stored in the job's status. */
interface Group {
  distributed: DistributedStatus;
  failures: number;
  /** The members that have succeeded in the current attempt. */
  completed: ReadonlySet<number>;
}

type GroupPlan = Omit<Plan, 'progress'> & { group: Group };

export function planDistributed(job: Job, facts: readonly TaskFacts[], nowMs: number): Plan {
  const { distributed = { restarts: 0 }, failed: failures = 0, completedIndexes = '' } = job.status;
  const stored = { distributed, failures, completed: parseRanges(completedIndexes, desiredTaskCount(job)) };
  const own = facts.filter((fact) => fact.own);
  const members = own.filter(({ attempt }) => attempt === distributed.restarts);
  // One bound member shows that the group is complete, because the scheduler binds none before all of them exist.
  const isScheduled =
    distributed.scheduledTime !== undefined || members.some(({ task }) => task.spec.nodeName !== undefined);
  const { group, ...plan } = isScheduled
    ? planScheduled(job, stored, { members, nowMs })
    : planStart(job, stored, { own, nowMs });
  const progress = {
    distributed: group.distributed,
    failed: group.failures,
    succeeded: group.completed.size,
    completedIndexes: formatRanges(new Set(group.completed)),
  };
  const deadlineMs = job.spec.suspend ? undefined : jobDeadlineMs(job);
  const outcome = plan.outcome ?? deadlineOutcome(job, { deadlineMs, nowMs });
  if (outcome) return { actions: [], outcome, progress };
  const wakeAtMs = earlier(plan.wakeAtMs, deadlineMs);
  return { actions: plan.actions, progress, ...(wakeAtMs === undefined ? {} : { wakeAtMs }) };
}

function planScheduled(
  job: Job,
  stored: Group,
  { members, nowMs }: { members: readonly TaskFacts[]; nowMs: number },
): GroupPlan {
  // A member that saves a checkpoint when it is evicted may exit with code 0, but its work is not complete.
  const succeeded = members.filter((member) => member.succeeded && !member.isTerminating);
  const completed = new Set([...stored.completed, ...succeeded.map(({ index }) => index)]);
  const distributed = { scheduledTime: timestamp(nowMs), ...stored.distributed };
  const group = { ...stored, distributed, completed };
  const disruption = disruptionOf(job, members, completed);
  const success = disruption ? undefined : successOf(job, completed);
  if (success) return { actions: [], group, outcome: success };
  const cause = pauseOf(job) ?? disruption ?? failureOf(job, members);
  if (!cause) return { actions: [], group };
  const failures = group.failures + Number(cause.reason === 'Failed');
  const outcome = cause.reason === 'Failed' ? defeatOf(job, members, { cause, failures }) : undefined;
  if (outcome) return { actions: [], group: { ...group, failures }, outcome };
  const next = { restarts: distributed.restarts + 1, lastRestart: { ...cause, time: timestamp(nowMs) } };
  return { actions: [], group: { distributed: next, failures, completed: new Set() } };
}

function successOf(job: Job, completed: ReadonlySet<number>): Outcome | undefined {
  const { launcher, completeWhen = launcher ? 'Leader' : 'All' } = job.spec.distributed ?? {};
  if (completed.size >= desiredTaskCount(job))
    return { type: 'Complete', reason: 'CompletionsReached', message: 'All members succeeded.' };
  if (completeWhen === 'Leader' && completed.has(0))
    return { type: 'Complete', reason: 'SuccessPolicy', message: 'The leader succeeded.' };
  return undefined;
}

/** Returns the job's outcome if this failure of the group must not be followed by a restart. */
function defeatOf(
  job: Job,
  members: readonly TaskFacts[],
  { cause, failures }: { cause: RestartCause; failures: number },
): Outcome | undefined {
  const fatal = members
    .map(({ task }) => matchFailurePolicy(job, task))
    .find((match) => match?.action === 'FailJob');
  if (fatal) return { type: 'Failed', reason: 'PodFailurePolicy', message: fatal.message };
  if (
    members.some(
      ({ task }) => task.status.reason === invalidOutputReason && task.metadata.name === cause.task,
    )
  )
    return { type: 'Failed', reason: invalidOutputReason, message: cause.message };
  const { backoffLimit = 6 } = job.spec;
  if (failures <= backoffLimit) return undefined;
  const times = failures === 1 ? 'once' : `${failures} times`;
  const message = `The group failed ${times}, which exceeds the job's backoffLimit of ${backoffLimit}: ${cause.message}`;
  return { type: 'Failed', reason: 'BackoffLimitExceeded', message };
}

/** Removes the members of earlier attempts, and then creates those of the current attempt. */
function planStart(
  job: Job,
  stored: Group,
  { own, nowMs }: { own: readonly TaskFacts[]; nowMs: number },
): GroupPlan {
  const { restarts, lastRestart } = stored.distributed;
  const members = own.filter(({ attempt }) => attempt === restarts);
  // The task that caused the restart is retained, so that users can read its logs and its exit code.
  const old = own.filter(
    ({ attempt, failed, task }) =>
      attempt < restarts && !(failed && task.metadata.name === lastRestart?.task),
  );
  const group = withoutFalseBlame(stored, old);
  const actions = old.filter(({ isTerminating }) => !isTerminating).map((fact) => remove(fact, 'Restarted'));
  if (pauseOf(job)) return { actions: [...actions, ...deleteActiveTasks(members, 'Suspended')], group };
  // Wait for succeeded tasks of earlier attempts to be deleted too, or the scheduler would count them toward the gang.
  if (actions.length > 0 || old.some(({ mayRun, succeeded }) => mayRun || succeeded))
    return { actions, group };
  const wakeAtMs = startTimeMs(group);
  if (wakeAtMs > nowMs) return { actions, group, wakeAtMs };
  const present = new Set(members.map(({ index }) => index));
  const creations = Array.from(
    { length: desiredTaskCount(job) },
    (_, index): CreateTask => ({ type: 'create', index, attempt: restarts, failures: 0 }),
  );
  return { actions: creations.filter(({ index }) => !present.has(index)), group };
}

/**
 * Takes back the failure that was counted for a restart, if a member of the previous attempt turns out to be
 * unreachable. Members notice the loss of a node before the cluster does, so they fail first.
 */
function withoutFalseBlame(group: Group, old: readonly TaskFacts[]): Group {
  const { restarts, lastRestart } = group.distributed;
  const lost = old.find((member) => member.attempt === restarts - 1 && isUnreachable(member));
  if (!lost || lastRestart?.reason !== 'Failed') return group;
  const distributed = { restarts, lastRestart: { ...nodeLoss(lost), time: lastRestart.time } };
  return { ...group, distributed, failures: group.failures - 1 };
}

/** Returns when the new members may be created. Only the second and later failures cause a backoff. */
function startTimeMs({ distributed: { lastRestart }, failures }: Group): number {
  if (lastRestart?.reason !== 'Failed' || failures < 2) return 0;
  return Date.parse(lastRestart.time) + retryDelayMs(failures - 1);
}
