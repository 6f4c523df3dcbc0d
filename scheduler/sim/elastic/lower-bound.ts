/**
 * Computes a lower bound on total machine uptime. No autoscaling policy can do better, even one that knows
 * the future.
 *
 * For each point in time, the calculation finds the cheapest set of whole machines that covers the total
 * resource requests. It assumes that tasks can be split and moved at no cost, and that machines are
 * provisioned and removed instantly.
 */
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { addAmounts, amountsFit, type ResourceAmounts } from '../../../api/meta/quantity.ts';
import type { MachineKind } from '../../cluster-autoscaler/machine-cover.ts';
import { nodeFacts } from '../../core/snapshot/node-facts.ts';
import type { SimTask } from '../trace.ts';
import { CheapestCapacity } from './cheapest-capacity.ts';
import type { SimPool } from './elastic-simulation.ts';

/**
 * Returns a lower bound on the total machine uptime that is needed to run the trace. The result is in
 * machine-seconds, weighted by machine cost.
 */
export function leastMachineSeconds(
  trace: readonly SimTask[],
  pools: readonly SimPool[],
  untilSeconds: number,
): number {
  const kinds = pools.map(({ node, cost, max }) => ({
    allocatable: nodeFacts(node).allocatable,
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

/** Tracks a lower bound on the cost of the machines that are needed for the currently running tasks. */
class RunningCosts {
  readonly #kinds: readonly MachineKind[];
  readonly #capacity: CheapestCapacity;
  readonly #used: ResourceAmounts = {};
  /**
   * Tracks the running task that needs the most expensive machine, because the cluster costs at least as much
   * as that machine. Each key is a machine cost. Its value is the number of running tasks for which the
   * cheapest machine that fits has that cost.
   */
  readonly #singles = new Map<number, number>();

  constructor(kinds: readonly MachineKind[]) {
    this.#kinds = kinds;
    this.#capacity = new CheapestCapacity(kinds);
  }

  change({ pods: _pods, ...requests }: ResourceAmounts, sign: number): void {
    addAmounts(this.#used, requests, sign);
    const single = Math.min(
      ...this.#kinds.filter(({ allocatable }) => fits(requests, allocatable)).map(({ cost }) => cost),
    );
    const count = (this.#singles.get(single) ?? 0) + sign;
    if (count > 0) this.#singles.set(single, count);
    else this.#singles.delete(single);
  }

  /**
   * Returns a lower bound on the cost of the machines that the running tasks need. The machines must cover
   * the tasks' total requests, and the largest task must fit on a single machine.
   */
  least(): number {
    const singles = [...this.#singles.keys()].filter(Number.isFinite);
    return Math.max(this.#capacity.costFor(this.#used), ...singles);
  }
}

export function fits({ pods: _pods, ...requests }: ResourceAmounts, allocatable: ResourceAmounts): boolean {
  return amountsFit(requests, allocatable);
}
