/** Explains the state and the placement of a task, by running the scheduler's code on a copy of the cluster. */
import { isLeaseHeld } from '../../api/kinds/control-plane/lease-state.ts';
import { queueLabel } from '../../api/kinds/jobs/job-labels.ts';
import { queueGate } from '../../api/kinds/jobs/queued-task.ts';
import { frameworkScheduler, systemNamespace } from '../../api/kinds/names.ts';
import { Lease, NodePool, Task } from '../../api/kinds/resources.ts';
import { isTerminal, whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { masterLease } from '../../client/framework/master-address.ts';
import type { Clock } from '../../lib/clock.ts';
import type { RankedNode } from '../../scheduler/core/schedule.ts';
import type { ProfileFlags } from '../../scheduler/profile-choice.ts';
import { leaseNameOf, movesAfterMs } from '../../scheduler/scheduler.ts';
import { ForkedCell } from '../../scheduler/what-if/forked-cell.ts';
import { whyGangPending } from '../../scheduler/what-if/gang-why.ts';
import {
  gangOutlookOf,
  longestToComeMs,
  type Outlook,
  outlookOf,
  outlookText,
} from '../../scheduler/what-if/outlook.ts';
import { type CellCopy, type PlannedTask, planTasks } from '../../scheduler/what-if/plan-tasks.ts';
import { whyNoMachine } from '../../scheduler/what-if/pool-why.ts';
import { whyNoUnit } from '../../scheduler/what-if/reservation-ideas.ts';
import { type Why, whyPending } from '../../scheduler/what-if/why.ts';
import { ifReadable, profileOfScheduler, readLiveCell, waitingTasks } from '../live-cell.ts';
import type { WarningHandler } from '../warnings.ts';
import { whyLeaving } from './leaving-why.ts';

export type { RankedNode };

export interface ExplainOptions extends ProfileFlags {
  client: Client;
  clock: Clock;
  onWarning: WarningHandler;
}

/** Only the status is known: the task has terminated, or the user lacks permission to read the whole cluster. */
export interface TaskStatusExplanation {
  type: 'TaskStatus';
  task: Task;
  message: string;
}

export interface BoundTaskExplanation {
  type: 'BoundTask';
  task: Task;
  /** Why the task has to leave its node, if it does. */
  leaving: string | undefined;
  /** The nodes that would accept it now, best first. */
  nodes: readonly RankedNode[];
}

export interface PendingTaskExplanation {
  type: 'PendingTask';
  task: Task;
  /** Whether the task fits, and if not, which changes would place it. */
  answer: Why;
  /** What the task waits for, if that is something other than a node that fits. */
  message: string | undefined;
  /** Why it cannot use a reservation. */
  reservation: string | undefined;
  /** Whether a node pool will add a machine for it. */
  pools: string | undefined;
  /** When it is expected to start. */
  outlook: Outlook | undefined;
  /** The outlook in words. */
  expectedStart: string | undefined;
  /** The decision on this task when all pending tasks are scheduled together. */
  together: PlannedTask | undefined;
}

export type TaskExplanation = TaskStatusExplanation | BoundTaskExplanation | PendingTaskExplanation;

export async function explainTask(key: ObjectKey, options: ExplainOptions): Promise<TaskExplanation> {
  const { client, clock, onWarning } = options;
  const task = await client.get(Task, key);
  const { phase } = task.status;
  const read = isTerminal(phase) ? undefined : await ifReadable(readLiveCell(client), onWarning);
  if (!read) {
    const cause = whyNotRunning(task.status);
    const message = `is ${isTerminal(phase) ? 'over: ' : ''}${phase}${cause === undefined ? '' : `: ${cause}`}`;
    return { type: 'TaskStatus', task, message };
  }
  const { schedulerName } = task.spec;
  const profile = await profileOfScheduler(client, { ...options, schedulerName }, onWarning);
  const live = { ...read, profile };
  const cell = new ForkedCell(live.nodes, live.tasks, live);
  if (task.spec.nodeName !== undefined)
    return { type: 'BoundTask', task, leaving: whyLeaving(task, read, clock.now()), nodes: cell.rank(task) };
  const together = rehearse(live, task);
  const answer = task.spec.gang
    ? whyGangPending(live, task, gangOf(live.tasks, task))
    : whyPending(cell, task);
  const toComeLastsMs = longestToComeMs(task, { waiting: waitingTasks(live.tasks), jobs: live.jobs });
  const times = { nowMs: clock.now(), movesAfterMs, toComeLastsMs };
  const outlook = answer.fits
    ? undefined
    : task.spec.gang
      ? gangOutlookOf(cell, gangOf(live.tasks, task), times)
      : outlookOf(cell, task, times);
  const message = await nextStep(options, task, { answer, together });
  const pools = answer.fits || message !== undefined ? undefined : await machineFor(options, task, cell);
  const reservation = answer.fits ? undefined : whyNoUnit(cell, task);
  const expectedStart = outlook && outlookText(outlook);
  return { type: 'PendingTask', task, answer, message, reservation, pools, outlook, expectedStart, together };
}

/** Of a task that has a place, or is about to have one: what it waits for there. */
async function nextStep(
  options: ExplainOptions,
  { metadata, spec: { schedulerName, schedulingGates = [] }, status: { pending } }: Task,
  { answer, together }: { answer: Why; together: PlannedTask | undefined },
): Promise<string | undefined> {
  if (schedulingGates.length === 1 && schedulingGates[0]?.name === queueGate)
    return `it waits for capacity in queue ${metadata.labels?.[queueLabel]}; 'gantry get queues' shows the limit and the usage`;
  if (schedulingGates.length > 0)
    return `it is held back by its scheduling gates: ${schedulingGates.map(({ name }) => name).join(', ')}`;
  if (together?.node !== undefined && together.displaces.length > 0)
    return `room is made for it on ${together.node}, where it displaces ${together.displaces.join(', ')}`;
  if (!answer.fits) return undefined;
  const reason = (await isSchedulerRunning(options, schedulerName))
    ? `its scheduler (${schedulerName}) ${pending ? `said: ${pending.message}` : 'has not come to it yet'}`
    : `no scheduler of the name ${schedulerName} is running`;
  return `it would fit on ${answer.node} now, but ${reason}`;
}

/** Undefined: there are no pools, or this user may not read them. */
async function machineFor(
  { client, clock }: ExplainOptions,
  task: Task,
  cell: ForkedCell,
): Promise<string | undefined> {
  const { items: pools } = await client.list(NodePool).catch((error: unknown) => {
    if (hasReason(error, 'Forbidden', 'NotFound')) return { items: [] };
    throw error;
  });
  return whyNoMachine(cell, task, { pools, nowMs: clock.now() });
}

/** Whether a scheduler of that name leads now; who may not read leases is told that it does. */
async function isSchedulerRunning({ client, clock }: ExplainOptions, scheduler: string): Promise<boolean> {
  const ofScheduler = { namespace: systemNamespace, name: leaseNameOf(scheduler) };
  const key = scheduler === frameworkScheduler ? masterLease : ofScheduler;
  const lease = await client.get(Lease, key).catch((error: unknown) => {
    if (hasReason(error, 'Forbidden')) return 'unknown';
    if (hasReason(error, 'NotFound')) return undefined;
    throw error;
  });
  if (lease === 'unknown') return true;
  return lease !== undefined && isLeaseHeld(lease.spec, clock.now());
}

/** Its members that wait. */
function gangOf(tasks: readonly Task[], { metadata: { namespace }, spec: { job } }: Task): Task[] {
  return waitingTasks(tasks).filter(
    ({ metadata, spec }) => spec.job === job && metadata.namespace === namespace,
  );
}

/** What the scheduler would decide on all that wait, of the task: with its gang, and with preemption. */
function rehearse(live: CellCopy, task: Task): PlannedTask | undefined {
  const planned = planTasks(live, waitingTasks(live.tasks));
  return planned.find((one) => one.task.metadata.uid === task.metadata.uid);
}
