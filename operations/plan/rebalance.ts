/**
 * `gantry plan rebalance` and `gantry rebalance`: moves that make the cell better, decided by the scheduler's code on a
 * copy of it. They are made one at a time, and each is decided anew on the cell as it is then.
 */
import { isLeaving, placeKeyOf, whyNoStandIn } from '../../api/kinds/disruptions/stand-in.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { isServing } from '../../api/kinds/tasks/task-phase.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { controllerOf, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { evictTask } from '../../client/evict-task.ts';
import { type Clock, sleep } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Output } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import type { ProfileFlags } from '../../scheduler/profile-choice.ts';
import {
  type Move,
  type ObjectiveName,
  planMoves,
  type RebalanceOptions,
} from '../../scheduler/rebalance/rebalance.ts';
import { profileOfScheduler, readLiveCell, waitingTasks } from '../live-cell.ts';

export interface RebalanceRequest extends ProfileFlags {
  client: Client;
  objectives: readonly ObjectiveName[];
  atMost: number;
  /** Also tasks that end before others take their places, within disruption budgets. */
  allowGaps: boolean;
}

export interface RebalanceRun extends RebalanceRequest {
  clock: Clock;
  signal: AbortSignal;
  /** For each move. */
  timeoutMs: number;
}

const pauseMs = 500;
const lookedAtMost = 50;
const namedAtMost = 10;

async function movesNow(
  { client, objectives, ...request }: RebalanceRequest,
  output: Output,
  limits: Partial<RebalanceOptions> = {},
): Promise<Move[]> {
  const live = await readLiveCell(client);
  const profile = await profileOfScheduler(client, request, output);
  const { atMost, allowGaps } = request;
  const options = { objectives: new Set(objectives), atMost, allowGaps, ...limits };
  return planMoves({ ...live, profile }, waitingTasks(live.tasks), options);
}

interface HeldBack {
  job: string;
  why: string;
  /** What the first of its moves would bring. */
  gain: string;
}

/** Services whose moves would gain something, and are not made for their gaps. */
async function heldBack(request: RebalanceRequest, output: Output): Promise<HeldBack[]> {
  if (request.allowGaps) return [];
  // What there is to warn of has been said.
  const moves = await movesNow(
    { ...request, allowGaps: true },
    { ...output, err: () => {} },
    { atMost: lookedAtMost },
  );
  const gapped = moves.filter(({ standIn }) => !standIn);
  if (gapped.length === 0) return [];
  const { items: jobs } = await request.client.list(Job);
  return jobs.flatMap((job) => {
    const move = gapped.find(({ task }) => controllerOf(task)?.uid === job.metadata.uid);
    const why = move && whyNoStandIn(job);
    return move && why !== undefined ? [{ job: keyOf(job), why, gain: move.gain }] : [];
  });
}

function heldText(held: readonly HeldBack[]): string {
  const lines = held
    .slice(0, namedAtMost)
    .map(({ job, why, gain }) => `job ${job} moves only with --allow-gaps, as ${why}; to gain: ${gain}\n`);
  return `${lines.join('')}${held.length > namedAtMost ? `so do ${held.length - namedAtMost} more jobs\n` : ''}`;
}

/** Changes nothing. */
export async function planRebalance(
  { json, ...request }: RebalanceRequest & { json: boolean },
  output: Output,
): Promise<number> {
  const moves = await movesNow(request, output);
  const held = await heldBack(request, output);
  if (json) {
    const data = moves.map(({ task, ...move }) => ({ task: keyOf(task), ...move }));
    output.out(`${JSON.stringify({ moves: data, held }, null, 4)}\n`);
    return 0;
  }
  const rows = moves.map(({ task, from, to, gain, standIn }) => [
    keyOf(task),
    from,
    to,
    standIn ? 'stand-in first' : 'with a gap',
    gain,
  ]);
  const table = rows.length === 0 ? '' : `${formatTable([['TASK', 'FROM', 'TO', 'HOW', 'GAIN'], ...rows])}\n`;
  output.out(`${table}${summary(moves.length, request, held.length > 0)}\n${heldText(held)}`);
  return 0;
}

/** `someStay`: there are moves that would gain something and are not among these. */
function summary(count: number, { objectives, atMost }: RebalanceRequest, someStay: boolean): string {
  const aims = objectives.join(', ');
  if (count === 0 && !someStay) return `no move would gain anything (${aims})`;
  const more = count >= atMost ? '; more may follow' : '';
  return `${count} ${count === 1 ? 'move' : 'moves'} (${aims})${more}`;
}

/** Gives exit code 1 when a task that was to move did not. */
export async function rebalance(run: RebalanceRun, output: Output): Promise<number> {
  const { atMost, signal } = run;
  /** They would not move: the others go on without them. */
  const staying = new Set<string>();
  let made = 0;
  while (made < atMost && !signal.aborted) {
    const [move] = await movesNow(run, output, { atMost: atMost - made, staying });
    if (!move) break;
    const problem = await carryOut(run, move, output);
    if (problem === undefined) made++;
    else {
      staying.add(placeKeyOf(move.task));
      output.err(`${keyOf(move.task)} stays on ${move.from}: ${problem}\n`);
    }
  }
  const held = signal.aborted ? [] : await heldBack(run, output);
  output.out(`${summary(made, run, held.length + staying.size > 0)}\n${heldText(held)}`);
  return staying.size > 0 || signal.aborted ? 1 : 0;
}

/** Gives why the task did not move. */
async function carryOut(run: RebalanceRun, move: Move, output: Output): Promise<string | undefined> {
  const { client, clock } = run;
  const { task, from, gain } = move;
  const { uid } = task.metadata;
  const startMs = clock.monotonicMs();
  try {
    await evictTask(client, task, { reason: gain, ...(uid === undefined ? {} : { preconditions: { uid } }) });
  } catch (error) {
    if (!hasReason(error, 'TooManyRequests', 'Conflict', 'NotFound')) throw error;
    return messageOf(error);
  }
  const node = await arrival(run, task);
  if (node === undefined) return 'no other was ready in its place in time';
  const seconds = Math.round((clock.monotonicMs() - startMs) / 1000);
  output.out(`${keyOf(task)} moved from ${from} to ${node} in ${seconds} s: ${gain}\n`);
  return undefined;
}

/** Where its successor serves, once the task itself has been told to end; undefined when it was given up. */
async function arrival(
  { client, clock, signal, timeoutMs }: RebalanceRun,
  { metadata: { namespace = '', uid }, spec: { job = '', index } }: Task,
): Promise<string | undefined> {
  const startMs = clock.monotonicMs();
  while (!signal.aborted && clock.monotonicMs() - startMs < timeoutMs) {
    await sleep(clock, pauseMs, signal);
    const { items } = await client.list(Task, { namespace, fieldSelector: `spec.job=${job}` });
    const there = items.filter(({ spec }) => spec.index === index);
    const old = there.find(({ metadata }) => metadata.uid === uid);
    const next = there.find((task) => task.metadata.uid !== uid && isServing(task));
    const isLeft = old === undefined || old.metadata.deletionTimestamp !== undefined;
    if (isLeft && next) return next.spec.nodeName;
    const [owner] = (await client.list(Job, { namespace, fieldSelector: `metadata.name=${job}` })).items;
    if (!owner || (!isLeft && !isLeaving(owner, old, clock.now()))) return undefined;
  }
  return undefined;
}
