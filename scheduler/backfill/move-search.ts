/**
 * Frees capacity for a long-pending task by moving running tasks to other nodes. Without moves, a node that
 * is slightly too full could stay that way forever, because service tasks never finish.
 *
 * The search simulates moves on the cluster state. It looks for a node where the pending task would fit, and
 * requires that every moved task fits on another node. Tasks in a lower priority band than the pending task
 * are preempted instead of moved.
 *
 * Invariants: the search leaves the cluster state unchanged, and no move violates a disruption budget.
 */
import { bandOf, victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import { gpuMilli } from '../../api/kinds/tasks/devices.ts';
import { hostPortsConflict } from '../../api/kinds/tasks/task-request.ts';
import { sumBy } from '../../lib/sum.ts';
import type { ClusterState } from '../cluster-state.ts';
import { BudgetUse } from '../core/budgets.ts';
import type { Preemption } from '../core/preemption-index.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import { fitsWithout, type SimulationContext } from '../eviction-simulation.ts';
import type { PlacedTask } from '../placed-task.ts';
import type { QueuedTask, SchedulingQueue } from '../queue.ts';
import { forbidsEviction } from '../rebalance/movable.ts';
import { holdUntilDeadlines } from './deadline-holds.ts';

/**
 * The scheduler can move running tasks to make room for a pending task. If it finds no such moves, it waits
 * this long before it searches again for an equivalent task.
 */
const cooldownMs = 60_000;

/**
 * The scheduler can free capacity for a pending task by moving running tasks. This class limits how often the
 * scheduler searches for tasks to move, because each search scans every node. A search runs only for a task
 * that has been pending for a long time. After a search fails, no search runs for any equivalent pending task
 * until a cooldown has passed.
 */
export class MoveSearch {
  /** The number of times that the scheduler has searched the cluster for tasks to move. */
  searches = 0;
  readonly #tools: SimulationContext;
  readonly #queue: Pick<SchedulingQueue, 'hasWaitedLong' | 'nowMs'>;
  /**
   * The scheduler can search for running tasks to move, to free capacity for a pending task. This map holds
   * the time at which such a search last found nothing. The key is the pending task's equivalence class.
   */
  readonly #lastFailureMs = new Map<string, number>();

  constructor(tools: SimulationContext, queue: Pick<SchedulingQueue, 'hasWaitedLong' | 'nowMs'>) {
    this.#tools = tools;
    this.#queue = queue;
  }

  /**
   * Runs `search`, which looks for running tasks that could be moved to free capacity for a pending task. The
   * search runs only if the task has been pending long enough. After a search finds nothing, further searches
   * for equivalent tasks are skipped for a cooldown period. Returns undefined if the search is skipped or
   * finds nothing.
   */
  when<T>(queued: QueuedTask, key: string, search: (find: typeof this.find) => T | undefined): T | undefined {
    const { nowMs } = this.#queue;
    if (!this.#queue.hasWaitedLong(queued)) return undefined;
    if (nowMs - (this.#lastFailureMs.get(key) ?? Number.NEGATIVE_INFINITY) < cooldownMs) return undefined;
    const found = search(this.find);
    this.#lastFailureMs.delete(key);
    if (found === undefined) this.#lastFailureMs.set(key, nowMs);
    if (this.#lastFailureMs.size > maxClasses)
      this.#lastFailureMs.delete(this.#lastFailureMs.keys().next().value ?? '');
    return found;
  }

  readonly find = (task: SchedulingTask): Preemption | undefined => {
    this.searches++;
    return findMoves(this.#tools, task) ?? holdUntilDeadlines(this.#tools, task);
  };
}

const maxClasses = 1000;

/**
 * The maximum number of nodes on which to simulate moving tasks away to make a pending task fit. The nodes
 * that need the fewest moves are tried first.
 */
const maxTries = 16;

interface Candidate {
  slot: number;
  leaving: readonly PlacedTask[];
  /** The total size of the tasks to move, as a fraction of the node's resources. */
  size: number;
}

/**
 * Finds a node on which the task fits after other tasks are moved away. Returns undefined if there is no such
 * node.
 */
export function findMoves(tools: SimulationContext, task: SchedulingTask): Preemption | undefined {
  const { snapshot } = tools.state;
  // Never move tasks to make room for a task that requests GPUs. The code below compares only resource
  // totals, so it cannot tell which individual GPU a move would free.
  if (task.requests[gpuMilli] !== undefined) return undefined;
  const candidates: Candidate[] = [];
  for (let slot = 0; slot < snapshot.size; slot++) {
    const candidate = snapshot.present[slot] === 1 ? candidateOn(tools.state, task, slot) : undefined;
    if (candidate) candidates.push(candidate);
  }
  const { rank, names } = snapshot;
  candidates.sort(
    (left, right) =>
      left.leaving.length - right.leaving.length ||
      left.size - right.size ||
      rank[left.slot]! - rank[right.slot]!,
  );
  const found = candidates.slice(0, maxTries).find(({ slot, leaving }) => {
    const moving = leaving.filter(({ priority }) => !isDisplaced(priority, task));
    return fitsWithout(tools, task, { slot, leaving, moving });
  });
  if (!found) return undefined;
  const { slot, leaving } = found;
  return { node: names[slot] ?? '', slot, victims: leaving, overridesBudgets: false, byMoves: true };
}

function candidateOn(state: ClusterState, task: SchedulingTask, slot: number): Candidate | undefined {
  const { residents, snapshot, budgets } = state;
  const missing: Record<string, number> = {};
  for (const resource in task.requests) {
    let free = snapshot.resource(resource)?.free[slot] ?? 0;
    for (const { ending, requests } of residents.on(slot)) if (ending) free += requests[resource] ?? 0;
    if (task.requests[resource]! > free) missing[resource] = task.requests[resource]! - free;
  }
  const there = residents.on(slot);
  if (there.some(({ ports }) => ports.some((port) => task.ports.some((own) => hostPortsConflict(own, port)))))
    return undefined;
  const sizeOf = ({ requests }: PlacedTask): number =>
    sumBy(
      Object.keys(missing),
      (resource) => (requests[resource] ?? 0) * (snapshot.resource(resource)?.inverse[slot] ?? 0),
    );
  const use = new BudgetUse(budgets);
  const evictable = there
    .flatMap(({ uid }) => state.placedTask(uid) ?? [])
    .filter((placed) => mayLeave(placed, task) && sizeOf(placed) > 0)
    .sort((left, right) => sizeOf(left) - sizeOf(right) || (left.key < right.key ? -1 : 1))
    .filter((placed) => use.spares(placed));
  const leaving = fewestOf(evictable, missing);
  return leaving && { slot, leaving, size: sumBy(leaving, sizeOf) };
}

/**
 * Reports whether a running task may be evicted to make room for the pending task. The running task must
 * belong to a job, which then recreates it on another node. These tasks are never chosen:
 * - Gang members, because a gang is scheduled as a unit.
 * - Tasks that use a PersistentVolumeClaim, because the volume may exist only on the current node.
 * - Tasks that use a Reservation, because the reserved capacity is on the current node.
 */
function mayLeave(
  { task, ending, priority, job, gang, footprint }: PlacedTask,
  pendingTask: SchedulingTask,
): boolean {
  if (!task || ending || job === undefined || gang || footprint.claims || footprint.unitUse) return false;
  if (isDisplaced(priority, pendingTask)) return true;
  if (forbidsEviction(task)) return false;
  return (
    footprint.livesLong &&
    (priority <= pendingTask.priority || bandOf(priority) === bandOf(pendingTask.priority))
  );
}

function isDisplaced(priority: number, pendingTask: SchedulingTask): boolean {
  return priority < victimLimit(pendingTask);
}

/**
 * Picks the tasks to move off a node in order to free the `missing` resources. Prefers the smallest task that
 * frees enough on its own. If there is no such task, picks tasks in order of decreasing size until they free
 * enough together.
 */
function fewestOf(
  ascending: readonly PlacedTask[],
  missing: Readonly<Record<string, number>>,
): readonly PlacedTask[] | undefined {
  const suffices = (leaving: readonly PlacedTask[]): boolean =>
    Object.entries(missing).every(
      ([resource, amount]) => sumBy(leaving, ({ requests }) => requests[resource]) >= amount,
    );
  const single = ascending.find((placed) => suffices([placed]));
  if (single) return [single];
  const leaving: PlacedTask[] = [];
  for (const placed of ascending.toReversed()) {
    leaving.push(placed);
    if (suffices(leaving))
      return leaving.filter((one) => !suffices(leaving.filter((other) => other !== one)));
  }
  return undefined;
}
