/**
 * The machine time that no policy can do without, even if it knew what comes: at each moment the tasks of the trace
 * take the cheapest whole machines that together have what they ask for, as if tasks could be cut to fit and moved for
 * nothing, and machines were there when a task comes and gone when it ends.
 */
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { addAmounts, isWithin, type ResourceAmounts } from '../../../api/meta/quantity.ts';
import type { MachineKind } from '../../cluster-autoscaler/machine-cover.ts';
import { nodeFacts } from '../../core/cell/node-facts.ts';
import type { SimTask } from '../trace.ts';
import { CheapestRoom } from './cheapest-room.ts';
import type { SimPool } from './elastic-simulation.ts';

/** Seconds of machines, times their cost. */
export function leastMachineSeconds(
  trace: readonly SimTask[],
  pools: readonly SimPool[],
  untilSeconds: number,
): number {
  const kinds = pools.map(({ node, cost, max }) => ({
    room: nodeFacts(node).allocatable,
    cost,
    atMost: max,
  }));
  const running = new RunningCosts(kinds);
  const changes = trace.flatMap(({ task, arrival, duration = Number.POSITIVE_INFINITY }) => {
    const requests = taskRequests(task.spec);
    return [
      { at: arrival, requests, sign: 1 },
      { at: arrival + duration, requests, sign: -1 },
    ];
  });
  changes.sort((left, right) => left.at - right.at);
  let sum = 0;
  let last = changes[0]?.at ?? 0;
  for (const { at, requests, sign } of changes) {
    const until = Math.min(at, untilSeconds);
    if (until > last) {
      sum += (until - last) * running.least();
      last = until;
    }
    running.change(requests, sign);
  }
  return sum;
}

/** What those that run now cost at least. */
class RunningCosts {
  readonly #kinds: readonly MachineKind[];
  readonly #room: CheapestRoom;
  readonly #used: ResourceAmounts = {};
  /** How many run whose cheapest machine costs so much. */
  readonly #singles = new Map<number, number>();

  constructor(kinds: readonly MachineKind[]) {
    this.#kinds = kinds;
    this.#room = new CheapestRoom(kinds);
  }

  change({ pods: _pods, ...requests }: ResourceAmounts, sign: number): void {
    addAmounts(this.#used, requests, sign);
    const single = Math.min(
      ...this.#kinds.filter(({ room }) => fits(requests, room)).map(({ cost }) => cost),
    );
    const count = (this.#singles.get(single) ?? 0) + sign;
    if (count > 0) this.#singles.set(single, count);
    else this.#singles.delete(single);
  }

  /** Never less than one machine that holds the largest. */
  least(): number {
    const singles = [...this.#singles.keys()].filter(Number.isFinite);
    return Math.max(this.#room.costFor(this.#used), ...singles);
  }
}

export function fits({ pods: _pods, ...requests }: ResourceAmounts, room: ResourceAmounts): boolean {
  return isWithin(requests, room);
}
