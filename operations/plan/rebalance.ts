/**
 * Implements `gantry plan rebalance` and `gantry rebalance`. Both run the scheduler's code on a copy of the
 * cluster, to find task moves that improve placement. Moves are made one at a time. After each move, the plan
 * is recomputed from the cluster's current state.
 */

import { isLeaving, taskSlotKey, whyCannotSurge } from '../../api/kinds/disruptions/surge-replacement.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { isServing } from '../../api/kinds/tasks/task-phase.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { controllerOf, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { evictTask } from '../../client/evict-task.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { poll } from '../../lib/poll.ts';
import type { ProfileFlags } from '../../scheduler/profile-choice.ts';
import {
  type Move,
  type ObjectiveName,
  planMoves,
  type RebalanceOptions,
} from '../../scheduler/rebalance/rebalance.ts';
import { profileOfScheduler, readClusterSnapshot, waitingTasks } from '../cluster-snapshot.ts';
import type { WarningHandler } from '../warnings.ts';

export { type ObjectiveName, objectiveNames } from '../../scheduler/rebalance/rebalance.ts';

export interface RebalanceRequest extends ProfileFlags {
  client: Client;
  objectives: readonly ObjectiveName[];
  atMost: number;
  /**
   * Whether to allow moves that cause downtime, in which a task terminates before its replacement is ready.
   * Disruption budgets still apply.
   */
  allowGaps: boolean;
  onWarning: WarningHandler;
}

export interface RebalanceRun extends RebalanceRequest {
  clock: Clock;
  signal: AbortSignal;
  /** The timeout for moving one task to another node. */
  timeoutMs: number;
  /** Called after each attempt to move a task to another node. */
  onMove: (outcome: MoveOutcome) => void;
}

export type MoveOutcome =
  | { move: Move; moved: true; node: string; durationMs: number }
  | { move: Move; moved: false; problem: string };

export interface RebalancePlan {
  moves: Move[];
  held: SkippedJob[];
}

export interface RebalanceResult {
  moved: number;
  /** The number of tasks that could not be moved to another node. */
  failed: number;
  held: SkippedJob[];
}

const pauseMs = 500;
const maxExamined = 50;

async function movesNow(
  { client, objectives, ...request }: RebalanceRequest,
  limits: Partial<RebalanceOptions> = {},
): Promise<Move[]> {
  const live = await readClusterSnapshot(client);
  const profile = await profileOfScheduler(client, request, request.onWarning);
  const { atMost, allowGaps } = request;
  const options = { objectives: new Set(objectives), atMost, allowGaps, ...limits };
  return planMoves({ ...live, profile }, waitingTasks(live.tasks), options);
}

export interface SkippedJob {
  job: string;
  why: string;
  /**
   * Tells the user what the cluster would gain from a task move that was skipped because it would cause
   * downtime. If several moves were skipped for this job, the text describes only the first.
   */
  gain: string;
}

/**
 * Lists the long-running jobs (`spec.type: Service`) that rebalancing leaves alone to avoid downtime. Moving
 * their tasks would improve placement, but each task would have to stop before its replacement could start.
 */
async function heldBack(request: RebalanceRequest): Promise<SkippedJob[]> {
  if (request.allowGaps) return [];
  // To find out which moves were skipped because they cause downtime, plan again with such moves allowed.
  // This second plan is only reported, never carried out. Ignore its warnings, because the real plan has
  // already shown them.
  const moves = await movesNow({ ...request, allowGaps: true, onWarning: () => {} }, { atMost: maxExamined });
  const gapped = moves.filter(({ standIn }) => !standIn);
  if (gapped.length === 0) return [];
  const { items: jobs } = await request.client.list(Job);
  return jobs.flatMap((job) => {
    const move = gapped.find(({ task }) => controllerOf(task)?.uid === job.metadata.uid);
    const why = move && whyCannotSurge(job);
    return move && why !== undefined ? [{ job: keyOf(job), why, gain: move.gain }] : [];
  });
}

/** Returns the task moves that `gantry rebalance` would make. Does not change the cluster. */
export async function planRebalance(request: RebalanceRequest): Promise<RebalancePlan> {
  return { moves: await movesNow(request), held: await heldBack(request) };
}

export async function rebalance(run: RebalanceRun): Promise<RebalanceResult> {
  const { atMost, signal } = run;
  /** Tasks whose move failed. They are excluded from later planning. */
  const staying = new Set<string>();
  let made = 0;
  while (made < atMost && !signal.aborted) {
    const [move] = await movesNow(run, { atMost: atMost - made, staying });
    if (!move) break;
    const outcome = await carryOut(run, move);
    if (outcome.moved) made++;
    else staying.add(taskSlotKey(move.task));
    run.onMove(outcome);
  }
  return { moved: made, failed: staying.size, held: signal.aborted ? [] : await heldBack(run) };
}

async function carryOut(run: RebalanceRun, move: Move): Promise<MoveOutcome> {
  const { client, clock } = run;
  const { task, gain } = move;
  const { uid } = task.metadata;
  const startMs = clock.monotonicMs();
  try {
    await evictTask(client, task, { reason: gain, ...(uid === undefined ? {} : { preconditions: { uid } }) });
  } catch (error) {
    if (!hasReason(error, 'TooManyRequests', 'Conflict', 'NotFound')) throw error;
    return { move, moved: false, problem: messageOf(error) };
  }
  const node = await awaitReplacement(run, task);
  if (node === undefined)
    return {
      move,
      moved: false,
      problem: "its replacement did not become ready within --timeout or the job's progress deadline",
    };
  return { move, moved: true, node, durationMs: clock.monotonicMs() - startMs };
}

/**
 * Waits until the task that is being moved is terminating and its replacement is serving. Returns the
 * replacement's node, or undefined if the move was abandoned or timed out.
 */
async function awaitReplacement(
  { client, clock, signal, timeoutMs }: RebalanceRun,
  { metadata: { namespace = '', uid }, spec: { job = '', index } }: Task,
): Promise<string | undefined> {
  let node: string | undefined;
  const hasEnded = async (): Promise<boolean> => {
    const { items } = await client.list(Task, { namespace, fieldSelector: `spec.job=${job}` });
    const there = items.filter(({ spec }) => spec.index === index);
    const old = there.find(({ metadata }) => metadata.uid === uid);
    const next = there.find((task) => task.metadata.uid !== uid && isServing(task));
    const isLeft = old === undefined || old.metadata.deletionTimestamp !== undefined;
    if (isLeft && next) node = next.spec.nodeName;
    if (node !== undefined) return true;
    const [owner] = (await client.list(Job, { namespace, fieldSelector: `metadata.name=${job}` })).items;
    return !owner || (!isLeft && !isLeaving(owner, old, clock.now()));
  };
  await poll(hasEnded, { clock, intervalMs: pauseMs, timeoutMs, signal });
  return node;
}
