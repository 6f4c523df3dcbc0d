/**
 * Room for a task that has waited long, made by moves: services never end, so that a node with nearly enough room would stay
 * nearly enough for ever. Looks for a node where those in the way run as well elsewhere, by trying it out on the cluster state:
 * the task has its room there, and everybody who leaves a place on another node. Who is of a lower band is displaced.
 *
 * Invariants: the state is as it was afterwards; no move goes against a disruption budget.
 */
import { bandOf, victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import { gpuMilli } from '../../api/kinds/tasks/devices.ts';
import { areSamePort } from '../../api/kinds/tasks/task-request.ts';
import { fitsWithout, type MovingTools } from '../cell-trial.ts';
import type { ClusterState } from '../cluster-state.ts';
import { BudgetUse } from '../core/budgets.ts';
import type { SchedulingTask } from '../core/cell/scheduling-task.ts';
import type { Preemption } from '../core/preemption-index.ts';
import type { PlacedTask } from '../placed-task.ts';
import type { QueuedTask, SchedulingQueue } from '../queue.ts';
import { isLeftAlone } from '../rebalance/movable.ts';
import { roomByEnds } from './ending-room.ts';

/** After a search in vain, the next for such tasks. */
const restMs = 60_000;

/** Searches look at all nodes: only those who have waited long are worth it, and of those that are alike one at a time. */
export class MovingRoom {
  /** Looks at the whole cell so far. */
  searches = 0;
  readonly #tools: MovingTools;
  readonly #queue: Pick<SchedulingQueue, 'hasWaitedLong' | 'nowMs'>;
  /** By class of tasks: when a search was last in vain. */
  readonly #inVain = new Map<string, number>();

  constructor(tools: MovingTools, queue: Pick<SchedulingQueue, 'hasWaitedLong' | 'nowMs'>) {
    this.#tools = tools;
    this.#queue = queue;
  }

  /** `search` finds what moves make room for; undefined when it is not the time for that, or in vain. */
  when<T>(queued: QueuedTask, key: string, search: (find: typeof this.find) => T | undefined): T | undefined {
    const { nowMs } = this.#queue;
    if (!this.#queue.hasWaitedLong(queued)) return undefined;
    if (nowMs - (this.#inVain.get(key) ?? Number.NEGATIVE_INFINITY) < restMs) return undefined;
    const found = search(this.find);
    this.#inVain.delete(key);
    if (found === undefined) this.#inVain.set(key, nowMs);
    if (this.#inVain.size > maxClasses) this.#inVain.delete(this.#inVain.keys().next().value ?? '');
    return found;
  }

  readonly find = (task: SchedulingTask): Preemption | undefined => {
    this.searches++;
    return roomByMoves(this.#tools, task) ?? roomByEnds(this.#tools, task);
  };
}

const maxClasses = 1000;

/** Nodes that are tried out, those with the least to move first. */
const maxTries = 16;

interface Candidate {
  slot: number;
  leaving: readonly PlacedTask[];
  /** Of the nodes' resources, what leaves. */
  size: number;
}

/** Undefined: no moves make room for the task. */
export function roomByMoves(tools: MovingTools, task: SchedulingTask): Preemption | undefined {
  const { snapshot } = tools.state;
  // Which GPU somebody leaves matters as much as how many.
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
  if (there.some(({ ports }) => ports.some((port) => task.ports.some((own) => areSamePort(own, port)))))
    return undefined;
  const sizeOf = ({ requests }: PlacedTask): number =>
    Object.keys(missing).reduce(
      (sum, resource) => sum + (requests[resource] ?? 0) * (snapshot.resource(resource)?.inverse[slot] ?? 0),
      0,
    );
  const use = new BudgetUse(budgets);
  const willing = there
    .flatMap(({ uid }) => state.placedTask(uid) ?? [])
    .filter((placed) => mayLeave(placed, task) && sizeOf(placed) > 0)
    .sort((left, right) => sizeOf(left) - sizeOf(right) || (left.key < right.key ? -1 : 1))
    .filter((placed) => use.spares(placed));
  const leaving = fewestOf(willing, missing);
  return leaving && { slot, leaving, size: leaving.reduce((sum, placed) => sum + sizeOf(placed), 0) };
}

/** One that is told to end comes back elsewhere by its job; whoever is tied to others or to files there stays. */
function mayLeave(
  { task, ending, priority, job, gang, footprint }: PlacedTask,
  asking: SchedulingTask,
): boolean {
  if (!task || ending || job === undefined || gang || footprint.claims || footprint.unitUse) return false;
  if (isDisplaced(priority, asking)) return true;
  if (isLeftAlone(task)) return false;
  return footprint.livesLong && (priority <= asking.priority || bandOf(priority) === bandOf(asking.priority));
}

function isDisplaced(priority: number, asking: SchedulingTask): boolean {
  return priority < victimLimit(asking.priority);
}

/** The smallest that is enough by itself, or else the largest until it is enough. */
function fewestOf(
  ascending: readonly PlacedTask[],
  missing: Readonly<Record<string, number>>,
): readonly PlacedTask[] | undefined {
  const suffices = (leaving: readonly PlacedTask[]): boolean =>
    Object.entries(missing).every(
      ([resource, amount]) =>
        leaving.reduce((sum, { requests }) => sum + (requests[resource] ?? 0), 0) >= amount,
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
