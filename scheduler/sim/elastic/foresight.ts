/**
 * The machine time that no policy can do without, even if it knew what comes: at each moment the tasks of the trace
 * take at least so much of the resource they need most, on machines that are full, there when a task comes, and gone
 * when it ends.
 */
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import type { ResourceAmounts } from '../../../api/meta/quantity.ts';
import { nodeFacts } from '../../core/cell/node-facts.ts';
import type { SimTask } from '../trace.ts';
import type { SimPool } from './elastic-simulation.ts';

/** Seconds of machines, times their cost. */
export function leastMachineSeconds(
  trace: readonly SimTask[],
  pools: readonly SimPool[],
  untilSeconds: number,
): number {
  const machines = pools.map(({ node, cost }) => ({ room: nodeFacts(node).allocatable, cost }));
  const running = new RunningCosts(machines);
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

interface Kind {
  room: ResourceAmounts;
  cost: number;
}

/** What those that run now cost at least. */
class RunningCosts {
  readonly #kinds: readonly Kind[];
  /** By resource: what a unit costs where it is cheapest, and what all that is used comes to. */
  readonly #prices = new Map<string, number>();
  readonly #used = new Map<string, number>();
  /** How many run whose cheapest machine costs so much. */
  readonly #singles = new Map<number, number>();

  constructor(kinds: readonly Kind[]) {
    this.#kinds = kinds;
    for (const { room, cost } of kinds)
      for (const [resource, amount] of Object.entries(room))
        if (resource !== 'pods' && amount > 0)
          this.#prices.set(resource, Math.min(this.#prices.get(resource) ?? Infinity, cost / amount));
  }

  change(requests: ResourceAmounts, sign: number): void {
    for (const [resource, price] of this.#prices) {
      const cost = (requests[resource] ?? 0) * price;
      this.#used.set(resource, (this.#used.get(resource) ?? 0) + sign * cost);
    }
    const single = Math.min(
      ...this.#kinds.filter(({ room }) => fits(requests, room)).map(({ cost }) => cost),
    );
    const count = (this.#singles.get(single) ?? 0) + sign;
    if (count > 0) this.#singles.set(single, count);
    else this.#singles.delete(single);
  }

  /** Of the scarcest resource, in whole machines where there is one kind; and never less than one machine for the largest. */
  least(): number {
    const cost = Math.max(0, ...this.#used.values());
    const [only, ...others] = this.#kinds;
    if (only && others.length === 0) return Math.ceil(cost / only.cost - 1e-6) * only.cost;
    const singles = [...this.#singles.keys()].filter(Number.isFinite);
    return Math.max(cost, ...singles);
  }
}

export function fits(requests: ResourceAmounts, room: ResourceAmounts): boolean {
  return Object.entries(requests).every(([name, amount]) => name === 'pods' || amount <= (room[name] ?? 0));
}
