/**
 * The door from the CLI to the scheduler's what-if: reads nodes and tasks of a live cluster through the
 * client, lets the pure part answer, prints the answer.
 */
import { queueLabel } from '../../api/kinds/jobs/job-labels.ts';
import { queueGate } from '../../api/kinds/jobs/queued-task.ts';
import { frameworkScheduler, systemNamespace } from '../../api/kinds/names.ts';
import { Lease, NodePool, Task } from '../../api/kinds/resources.ts';
import { isTerminal, whyNotRunning } from '../../api/kinds/tasks/task-phase.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { masterLease } from '../../client/framework/master-address.ts';
import { isHeld } from '../../cluster/control-plane-status.ts';
import { systemClock } from '../../lib/clock.ts';
import type { Output } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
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
import { whyLeaving } from './leaving-why.ts';

export interface WhyOptions extends ProfileFlags {
  client: Client;
  task: ObjectKey;
  json: boolean;
  /** The message of the ReplicaFailure condition of the task's job, for the JSON output. */
  replicaFailure?: string;
}

/** Gives exit code 0: also of a task that fits nowhere the answer is an answer. */
export async function why(options: WhyOptions, output: Output): Promise<number> {
  const { client, task: key, json, replicaFailure } = options;
  const task = await client.get(Task, key);
  const { phase } = task.status;
  const read = isTerminal(phase) ? undefined : await ifReadable(readLiveCell(client), output);
  if (!read) {
    const cause = whyNotRunning(task.status);
    const message = `is ${isTerminal(phase) ? 'over: ' : ''}${phase}${cause === undefined ? '' : `: ${cause}`}`;
    output.out(
      json ? asJson({ task: keyOf(task), message, replicaFailure }) : `task ${keyOf(task)} ${message}\n`,
    );
    return 0;
  }
  const { schedulerName } = task.spec;
  const profile = await profileOfScheduler(client, { ...options, schedulerName }, output);
  const live = { ...read, profile };
  const cell = new ForkedCell(live.nodes, live.tasks, live);
  if (task.spec.nodeName !== undefined) {
    const nodes = cell.rank(task);
    const leaving = whyLeaving(task, read, systemClock.now());
    output.out(
      json
        ? asJson({
            task: keyOf(task),
            replicaFailure,
            node: task.spec.nodeName,
            ...(leaving ? { leaving } : {}),
            nodes,
          })
        : `${leaving ? `task ${keyOf(task)} ${leaving}\n` : ''}${boundText(task, nodes)}`,
    );
    return 0;
  }
  const together = rehearse(live, task);
  const answer = task.spec.gang
    ? whyGangPending(live, task, gangOf(live.tasks, task))
    : whyPending(cell, task);
  const toComeLastsMs = longestToComeMs(task, { waiting: waitingTasks(live.tasks), jobs: live.jobs });
  const times = { nowMs: systemClock.now(), movesAfterMs, toComeLastsMs };
  const outlook = answer.fits
    ? undefined
    : task.spec.gang
      ? gangOutlookOf(cell, gangOf(live.tasks, task), times)
      : outlookOf(cell, task, times);
  const message = await nextStep(client, task, { answer, together });
  const pools = answer.fits || message !== undefined ? undefined : await machineFor(client, task, cell);
  const reservation = answer.fits ? undefined : whyNoUnit(cell, task);
  output.out(
    json
      ? asJson({
          task: keyOf(task),
          message,
          replicaFailure,
          reservation,
          pools,
          ...answer,
          outlook,
          together,
        })
      : whyText(task, answer, { message, reservation, pools, outlook }),
  );
  return 0;
}

/** Of a task that has a place, or is about to have one: what it waits for there. */
async function nextStep(
  client: Client,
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
  const reason = (await isHeard(client, schedulerName))
    ? `its scheduler (${schedulerName}) ${pending ? `said: ${pending.message}` : 'has not come to it yet'}`
    : `no scheduler of the name ${schedulerName} is running`;
  return `it would fit on ${answer.node} now, but ${reason}`;
}

/** Undefined: there are no pools, or this user may not read them. */
async function machineFor(client: Client, task: Task, cell: ForkedCell): Promise<string | undefined> {
  const { items: pools } = await client.list(NodePool).catch((error: unknown) => {
    if (hasReason(error, 'Forbidden', 'NotFound')) return { items: [] };
    throw error;
  });
  return whyNoMachine(cell, task, { pools, nowMs: systemClock.now() });
}

/** Whether a scheduler of that name leads now; who may not read leases is told that it does. */
async function isHeard(client: Client, scheduler: string): Promise<boolean> {
  const ofScheduler = { namespace: systemNamespace, name: leaseNameOf(scheduler) };
  const key = scheduler === frameworkScheduler ? masterLease : ofScheduler;
  const lease = await client.get(Lease, key).catch((error: unknown) => {
    if (hasReason(error, 'Forbidden')) return 'unknown';
    if (hasReason(error, 'NotFound')) return undefined;
    throw error;
  });
  if (lease === 'unknown') return true;
  return lease !== undefined && isHeld(lease.spec, systemClock.now());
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

const shownNodes = 5;

/** Scores as they are now: others have come and gone since the task was placed. */
function boundText(task: Task, nodes: readonly RankedNode[]): string {
  const { nodeName } = task.spec;
  const position = nodes.findIndex(({ node }) => node === nodeName);
  if (task.spec.lent)
    return `task ${keyOf(task)} runs on ${nodeName}, on room that others reserve there and do not use; it ends when they want it back\n`;
  const place =
    position < 0
      ? `it would not be placed on ${nodeName} again`
      : `of ${nodes.length} nodes that would take it, ${nodeName} is number ${position + 1}`;
  const lines = [`task ${keyOf(task)} is bound to ${nodeName}; decided again now, ${place}`];
  const delay = whyNotRunning(task.status);
  if (delay !== undefined) lines.unshift(`task ${keyOf(task)} is ${task.status.phase}: ${delay}`);
  const shown = nodes.filter((_node, at) => at < shownNodes || at === position);
  if (shown.length > 0) {
    const plugins = shown[0]!.scores.map(scoreHead);
    const rows = shown.map(({ node, score, scores }) => [
      node,
      `${score}`,
      ...scores.map((part) => `${part.score}`),
    ]);
    lines.push('', formatTable([['NODE', 'SCORE', ...plugins], ...rows]).trimEnd());
    lines.push('', ...whyTable(nodes[Math.max(0, position)]!));
  }
  return `${lines.join('\n')}\n`;
}

function scoreHead({ plugin, weight }: RankedNode['scores'][number]): string {
  if (weight === 0) return `${plugin} (ties)`;
  return weight === 1 ? plugin : `${plugin}×${weight}`;
}

function whyTable({ node, scores }: RankedNode): string[] {
  const rows = scores.map(({ plugin, score, why: reason }) => [`  ${plugin}`, `${score}`, reason]);
  return rows.length === 0 ? [] : [`What the scores of ${node} come from`, formatTable(rows).trimEnd()];
}

interface Prospects {
  message: string | undefined;
  reservation: string | undefined;
  pools: string | undefined;
  outlook: Outlook | undefined;
}

function whyText(task: Task, answer: Why, { message, reservation, pools, outlook }: Prospects): string {
  if (answer.fits || message !== undefined) return `task ${keyOf(task)} is pending: ${message}\n`;
  const { explanation, counterfactuals } = answer;
  const lines = [`task ${keyOf(task)} is pending: ${explanation.reason}`, `  ${explanation.message}`];
  if (reservation !== undefined) lines.push(`  ${reservation}`);
  if (pools !== undefined) lines.push(`  ${pools}`);
  if (outlook) lines.push(`  it starts ${outlookText(outlook)}`);
  if (explanation.rejected.length > 0) {
    const rows = explanation.rejected.map(({ count, filter, reason }) => [`${count}`, filter, reason]);
    lines.push('', formatTable([['NODES', 'FILTER', 'REASON'], ...rows]).trimEnd());
  }
  if (counterfactuals.length === 0)
    lines.push('', 'No single change, and no two that were tried, would place it.');
  else {
    const rows = counterfactuals.map(({ text, node }) => [`  ${text}`, `on ${node}`]);
    lines.push('', "It would be placed (each tried with the scheduler's own code on a copy of the cell)");
    lines.push(formatTable(rows).trimEnd());
  }
  return `${lines.join('\n')}\n`;
}

/** Functions (assumptions about the task) do not survive; their text says the same. */
function asJson(value: unknown): string {
  return `${JSON.stringify(value, (key, part) => (key === 'assumptions' ? undefined : part), 4)}\n`;
}
