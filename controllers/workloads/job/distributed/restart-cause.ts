/**
 * Finds out whether the members of a distributed job must restart, and why. Pure functions.
 *
 * When one member stops, the others usually fail too, because they lose their connections to it. A disruption
 * of any member therefore takes precedence over the failures of the others.
 */
import type { GroupRestart } from '../../../../api/kinds/jobs/distributed.ts';
import { admittedTasks, desiredTaskCount } from '../../../../api/kinds/jobs/job-state.ts';
import type { Job, Task } from '../../../../api/kinds/resources.ts';
import { disruptionCondition } from '../../../../api/kinds/tasks/task-phase.ts';
import { conditionOf, isConditionTrue } from '../../../../api/meta/conditions.ts';
import { matchFailurePolicy } from '../batch/failure-rules.ts';
import type { TaskFacts } from '../task-facts.ts';

export type RestartCause = Omit<GroupRestart, 'time'>;

/** The longest text that is copied from a task's status. A container can write that text itself. */
const maxDetailLength = 300;

/** Returns why the job must run no members at present (it is suspended or preempted), or undefined. */
export function pauseOf(job: Job): RestartCause | undefined {
  if (job.spec.suspend) return { reason: 'Suspended', message: 'the job was suspended' };
  if (admittedTasks(job) >= desiredTaskCount(job)) return undefined;
  return { reason: 'Preempted', message: `queue ${job.spec.queue} preempted the job` };
}

/**
 * Returns a cause for a restart that is not the job's fault, such as an eviction. `members` are the tasks of the
 * current attempt, and `completed` are the indexes that have succeeded in that attempt.
 */
export function disruptionOf(
  job: Job,
  members: readonly TaskFacts[],
  completed: ReadonlySet<number>,
): RestartCause | undefined {
  const unfinished = members.filter(({ index }) => !completed.has(index));
  const evicted = unfinished.filter(({ task, isTerminating }) => isTerminating || isDisrupted(task));
  const hasEnded = evicted.length > 0 || members.some(({ failed }) => failed);
  const lost = unfinished.find((member) => member.lost || (hasEnded && isUnreachable(member)));
  if (lost) return nodeLoss(lost);
  const first = evicted.find(({ task }) => isDisrupted(task)) ?? evicted[0];
  return first ? eviction(first) : removal(job, members, completed);
}

export function isUnreachable({ task }: TaskFacts): boolean {
  return task.status.phase === 'Unknown';
}

export function nodeLoss(member: TaskFacts): RestartCause {
  return causedBy(member, 'NodeLost', 'was lost, because its node is unreachable');
}

function isDisrupted({ status }: Task): boolean {
  return isConditionTrue(status.conditions, disruptionCondition);
}

function eviction(member: TaskFacts): RestartCause {
  const { reason, message } = conditionOf(member.task.status.conditions, disruptionCondition) ?? {};
  if (reason === 'Preempted') return causedBy(member, 'Preempted', `was preempted${detail(message)}`);
  return causedBy(member, 'Evicted', message ? `was evicted${detail(message)}` : 'was evicted or deleted');
}

/** Reports a member whose task was deleted. A member that had succeeded counts only while another is Pending. */
function removal(
  job: Job,
  members: readonly TaskFacts[],
  completed: ReadonlySet<number>,
): RestartCause | undefined {
  const present = new Set(members.map(({ index }) => index));
  const isStarting = members.some(({ task }) => task.status.phase === 'Pending');
  for (let member = 0; member < desiredTaskCount(job); member++)
    if (!present.has(member) && (isStarting || !completed.has(member)))
      return { reason: 'Evicted', member, message: `member ${member} was evicted or deleted` };
  return undefined;
}

/** Returns the failure of the member that failed first, if any has failed. */
export function failureOf(job: Job, members: readonly TaskFacts[]): RestartCause | undefined {
  const [first] = members.filter(({ failed }) => failed).sort(byFailureOrder);
  if (!first) return undefined;
  const isIgnored = matchFailurePolicy(job, first.task)?.action === 'Ignore';
  const { reason, message } = first.task.status;
  const what = `failed${reason === undefined || reason === 'Error' ? '' : ` (${reason})`}${detail(message)}`;
  return causedBy(first, isIgnored ? 'FailureIgnored' : 'Failed', what);
}

/** Orders failed members by end time. Within the same second, a killed member comes first, as the likelier cause. */
function byFailureOrder(left: TaskFacts, right: TaskFacts): number {
  return (
    (left.runPeriodMs?.to ?? 0) - (right.runPeriodMs?.to ?? 0) ||
    Number(wasKilled(right.task)) - Number(wasKilled(left.task)) ||
    left.index - right.index
  );
}

function wasKilled({ status }: Task): boolean {
  return (status.containerStatuses ?? []).some(({ state }) => (state.terminated?.exitCode ?? 0) > 128);
}

function causedBy({ index, task }: TaskFacts, reason: RestartCause['reason'], what: string): RestartCause {
  const { name } = task.metadata;
  const { nodeName: node } = task.spec;
  const message = `member ${index} (task ${name}${node === undefined ? '' : ` on node ${node}`}) ${what}`;
  return { reason, member: index, task: name, ...(node === undefined ? {} : { node }), message };
}

function detail(message: string | undefined): string {
  const line = (message ?? '').replace(/\p{Cc}+/gu, ' ').trim();
  return line === '' ? '' : `: ${line.slice(0, maxDetailLength)}`;
}
