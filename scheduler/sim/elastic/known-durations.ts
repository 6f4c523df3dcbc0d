/**
 * Computes the total machine uptime for an idealized scheduler that knows when each task finishes. That
 * scheduler places each task where it extends a machine's lifetime the least, and never moves a task.
 * Machines are provisioned instantly, and are removed when their last task finishes.
 *
 * The result is not a lower bound, because a better schedule may exist. Comparing it with the true lower
 * bound (lower-bound.ts) shows how much extra uptime results from being unable to move tasks.
 */
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { addAmounts, amountsFit, type ResourceAmounts } from '../../../api/meta/quantity.ts';
import { nodeFacts } from '../../core/snapshot/node-facts.ts';
import type { SimTask } from '../trace.ts';
import type { SimPool } from './elastic-simulation.ts';

interface Run {
  endsAt: number;
  requests: ResourceAmounts;
}

interface Machine {
  since: number;
  /** The time at which all tasks on this simulated machine will have finished. */
  until: number;
  free: ResourceAmounts;
  runs: Run[];
}

/**
 * The duration to assume for a task that never finishes. This is a large number instead of Infinity, because
 * the simulation subtracts end times from each other, and Infinity minus Infinity is NaN.
 */
const forEver = 1e12;

/**
 * Simulates the trace on machines of a single type, with task durations known in advance. Returns the total
 * machine-seconds used, weighted by the machine type's cost.
 */
export function knownEndsMachineSeconds(
  trace: readonly SimTask[],
  { node, cost }: Pick<SimPool, 'node' | 'cost'>,
  untilSeconds: number,
): number {
  const allocatable = nodeFacts(node).allocatable;
  let machines: Machine[] = [];
  let sum = 0;
  const retire = (at: number): void => {
    const [gone, staying] = [
      machines.filter(({ until }) => until <= at),
      machines.filter(({ until }) => until > at),
    ];
    for (const { since, until } of gone) sum += Math.min(until, untilSeconds) - since;
    machines = staying;
  };
  for (const { task, arrival, duration = forEver } of longestFirst(trace)) {
    retire(arrival);
    const run = { endsAt: arrival + duration, requests: { ...taskRequests(task.spec), pods: 1 } };
    if (!amountsFit(run.requests, allocatable)) continue;
    for (const machine of machines) endRuns(machine, arrival);
    const machine = bestFor(run, arrival, machines) ?? {
      since: arrival,
      until: 0,
      free: { ...allocatable },
      runs: [],
    };
    if (machine.runs.length === 0) machines.push(machine);
    machine.runs.push(run);
    machine.until = Math.max(machine.until, run.endsAt);
    addAmounts(machine.free, run.requests, -1);
  }
  retire(Number.POSITIVE_INFINITY);
  return sum * cost;
}

/** Sorts tasks by arrival, and tasks that arrive together by longest duration first. */
function longestFirst(trace: readonly SimTask[]): SimTask[] {
  const lengthOf = ({ duration = Number.MAX_VALUE }: SimTask): number => duration;
  return [...trace].sort((one, other) => one.arrival - other.arrival || lengthOf(other) - lengthOf(one));
}

function endRuns({ runs, free }: Machine, at: number): void {
  for (let index = runs.length - 1; index >= 0; index--)
    if (runs[index]!.endsAt <= at) for (const run of runs.splice(index, 1)) addAmounts(free, run.requests);
}

/**
 * Returns the existing machine that can run the task with the least extra uptime, that is, whose shutdown
 * would be delayed the least. Returns undefined if a new machine would be at least as cheap.
 */
function bestFor({ endsAt, requests }: Run, at: number, machines: readonly Machine[]): Machine | undefined {
  let best: Machine | undefined;
  let least = endsAt - at;
  for (const machine of machines) {
    const longer = Math.max(0, endsAt - machine.until);
    const isFuller = best !== undefined && longer === least && freeCpu(machine) < freeCpu(best);
    if ((longer < least || isFuller) && amountsFit(requests, machine.free)) [best, least] = [machine, longer];
  }
  return best;
}

const freeCpu = ({ free }: Machine): number => free['cpu'] ?? 0;
