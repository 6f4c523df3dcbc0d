/**
 * Compares the tasks per second that the `gantry/scheduler` library places with the rate of the scheduler
 * core alone. A simulated master offers all nodes in each call, or only the changed nodes if offers are held.
 */
import { type Random, seededRandom } from '../../lib/random.ts';
import { ClusterState } from '../../scheduler/cluster-state.ts';
import { ClassIndex } from '../../scheduler/core/class-index.ts';
import type { SchedulingTask } from '../../scheduler/core/snapshot/scheduling-task.ts';
import { profileFor } from '../../scheduler/library/fitness.ts';
import { type Offer, type TaskRequest, taskScheduler } from '../../scheduler/library/index.ts';
import { factsOfMachine } from '../../scheduler/library/offered-nodes.ts';
import { toSchedulingTask } from '../../scheduler/library/task-request.ts';
import type { Table } from '../kit/table.ts';

const perCall = 500;
const calls = 40;
const coresOfNode = 32;

export function run(): Table {
  return {
    title: `Scheduler library: tasks placed per second (${perCall} tasks per call, all terminated after the call)`,
    columns: ['nodes', 'offers', 'tasks/s', 'ms per call', 'core decisions/s'],
    rows: [1000, 5000].flatMap((nodes) => {
      const core = coreRate(nodes);
      return [0, 3600].map((hold) => {
        const rate = libraryRate(nodes, hold);
        return [nodes, hold ? 'held' : 'resent each call', rate, (perCall / rate) * 1000, core];
      });
    }),
    notes: [
      'core: scheduling decisions only, without offers, ports or result objects. Tasks request 0.25 to 4 cores in 16 sizes.',
    ],
  };
}

function nextTask(random: Random, id: number): TaskRequest & { cores: number } {
  const cores = (1 + Math.floor(random.next() * 16)) / 4;
  return { id: String(id), requests: { cpu: cores, memory: `${cores}Gi` }, cores };
}

class Master {
  readonly #free: number[];
  readonly #changed: Set<number>;
  #offers = 0;

  constructor(nodes: number) {
    this.#free = Array.from({ length: nodes }, () => coresOfNode);
    this.#changed = new Set(this.#free.keys());
  }

  change(node: string, cores: number): void {
    this.#free[Number(node)]! += cores;
    this.#changed.add(Number(node));
  }

  offers(all: boolean): Offer[] {
    const nodes = [...(all ? this.#free.keys() : this.#changed)];
    this.#changed.clear();
    return nodes.map((node) => {
      const cpu = this.#free[node]!;
      return { id: String(this.#offers++), node: String(node), resources: { cpu, memory: `${cpu}Gi` } };
    });
  }
}

function libraryRate(nodes: number, holdOffersSeconds: number): number {
  const scheduler = taskScheduler({ holdOffersSeconds });
  const master = new Master(nodes);
  const random = seededRandom(nodes);
  let count = 0;
  let placed = 0;
  let spentMs = 0;
  for (let call = 0; call < calls; call++) {
    const tasks = Array.from({ length: perCall }, () => nextTask(random, count++));
    const offers = master.offers(holdOffersSeconds === 0);
    const startMs = performance.now();
    const { assignments } = scheduler.scheduleOnce(tasks, offers);
    for (const { tasks: there } of assignments) for (const { id } of there) scheduler.ended(id);
    // Do not count the first call, which has to add all the nodes.
    if (call === 0) continue;
    spentMs += performance.now() - startMs;
    for (const { node, tasks: there } of assignments) {
      placed += there.length;
      master.change(node, 0);
    }
  }
  return placed / (spentMs / 1000);
}

function coreRate(nodes: number): number {
  const state = new ClusterState(() => {});
  for (let node = 0; node < nodes; node++)
    state.setNode(
      factsOfMachine(String(node), {}, { cpu: coresOfNode * 1000, memory: coresOfNode * 1024 ** 3 }),
    );
  const index = new ClassIndex(
    profileFor({ fitness: { pack: ['cpu', 'memory'] }, plugins: [] }),
    state.snapshot,
  );
  const random = seededRandom(nodes);
  let spentMs = 0;
  for (let call = 0; call < calls; call++) {
    const tasks = Array.from(
      { length: perCall },
      (_, at): SchedulingTask => toSchedulingTask(nextTask(random, call * perCall + at), at),
    );
    const startMs = performance.now();
    for (const task of tasks) {
      const { node } = index.schedule(task);
      if (node !== undefined) state.assume(task, node);
    }
    if (call > 0) spentMs += performance.now() - startMs;
    for (const { uid } of tasks) state.forget(uid);
  }
  return ((calls - 1) * perCall) / (spentMs / 1000);
}
