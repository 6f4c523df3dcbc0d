/**
 * Simulates a cluster for several days with and without overcommit, to measure the throughput gained and the
 * evictions caused. Services fill the cluster with their requests but use only part of them, with daily
 * cycles and occasional bursts. Batch tasks use any remaining capacity. Forecasting, safety margins, eviction
 * and placement use the production code on a virtual clock; usage is synthetic.
 */
import type { Node } from '../../api/kinds/nodes/node.ts';
import type { Task } from '../../api/kinds/tasks/task.ts';
import { formatBytes, formatMilliCpu, milliCpu } from '../../api/meta/quantity.ts';
import { VirtualClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { type Random, seededRandom } from '../../lib/random.ts';
import { buildCgroupOf } from '../../nodeagent/cgroup/build-cgroup.ts';
import type { GroupUsage } from '../../nodeagent/cgroup/cgroups.ts';
import { OvercommitManager } from '../../nodeagent/overcommit/overcommit-manager.ts';
import { newRecord, type TaskRecord } from '../../nodeagent/task/task-record.ts';
import { SchedulerCore } from '../../scheduler/scheduler-core.ts';
import type { Table } from '../kit/table.ts';

const gibibyte = 1024 ** 3;
const [nodeMilli, nodeBytes] = [16_000, 64 * gibibyte];
const stepMs = 60_000;
const stepsPerDay = 1440;
const [production, batch] = [200_000, 100_000];
const backlog = 40;

interface Running {
  record: TaskRecord;
  node: number;
  cpuMilli: number;
  memoryBytes: number;
  /** The current usage as a fraction of the task's requests. */
  use: number;
  /** For a service: its typical usage as a fraction of its requests. */
  usual: number;
  burstsUntil: number;
  /** For a batch task: the total work required (`work`) and completed (`done`), in core-minutes. */
  work: number;
  done: number;
}

interface Result {
  coreHours: number;
  guestDays: number;
  ends: number;
  /** The number of batch tasks that completed. */
  finished: number;
}

/** A load pattern: returns a service's usage as a fraction (0 to 1) of its requests. */
type Load = (service: Running, at: { step: number; random: Random }) => number;

const byDay = (step: number, swing: number): number =>
  1 + swing * Math.sin((2 * Math.PI * step) / stepsPerDay);

const loads: Readonly<Record<string, Load>> = {
  'each bursts to its full request for ten minutes a day': (one, { step, random }) => {
    if (random.next() < 1 / stepsPerDay) one.burstsUntil = step + 10;
    if (step < one.burstsUntil) return one.use + 0.2;
    return one.usual * byDay(step, 0.5) * (0.9 + random.next() * 0.2);
  },
  'high by day, low by night': (one, { step, random }) =>
    one.usual * byDay(step, 0.9) * (0.8 + random.next() * 0.4),
  'all double their usage for an hour, every 30 hours': (one, { step, random }) => {
    const isCrowded = step % 1800 >= 1740;
    const wanted = one.usual * (isCrowded ? 2 : 1) * (0.9 + random.next() * 0.2);
    return Math.min(wanted, one.use + 0.2);
  },
  'usage leaks, doubles in a day, then resets': (one, { step, random }) => {
    const begunAt = one.usual * 100 * stepsPerDay;
    return one.usual * (1 + ((step + begunAt) % stepsPerDay) / stepsPerDay) * (0.95 + random.next() * 0.1);
  },
};

export async function run(args: string[]): Promise<Table[]> {
  const [nodes = 4, days = 5, only] = args.map(Number);
  const rows = [];
  for (const [name, load] of Object.entries(loads).filter((_, at) => only === undefined || at === only)) {
    const without = await new OvercommitSimulation({ nodes, load, lends: false }).live(days);
    const withIt = await new OvercommitSimulation({ nodes, load, lends: true }).live(days);
    rows.push([
      name,
      without.coreHours,
      withIt.coreHours,
      `${Math.round(100 * (withIt.coreHours / without.coreHours - 1))} %`,
      (100 * withIt.ends) / (withIt.finished + withIt.ends),
      `${((100 * withIt.ends) / withIt.guestDays).toFixed(2)} %`,
    ]);
  }
  return [
    {
      title: `Batch throughput next to services that request 85 % of ${nodes} nodes, over ${days} days`,
      columns: [
        'services',
        'core hours without overcommit',
        'with',
        'more',
        'evicted per 100 tasks',
        'overcommitted tasks evicted per day',
      ],
      rows,
      notes: ['Work done by evicted tasks is not counted.'],
    },
  ];
}

class OvercommitSimulation {
  readonly #random: Random = seededRandom(15);
  readonly #clock = new VirtualClock();
  readonly #core: SchedulerCore;
  readonly #load: Load;
  readonly #lends: boolean;
  readonly #lenders: OvercommitManager[];
  readonly #running = new Map<string, Running>();
  /** The running tasks, by node index. */
  readonly #nodes: Set<Running>[];
  readonly #waiting = new Map<string, Task>();
  readonly #result: Result = { coreHours: 0, guestDays: 0, ends: 0, finished: 0 };
  #count = 0;
  #step = 0;

  constructor({ nodes, load, lends }: { nodes: number; load: Load; lends: boolean }) {
    this.#load = load;
    this.#lends = lends;
    this.#core = new SchedulerCore({ clock: this.#clock, lends });
    this.#nodes = Array.from({ length: nodes }, () => new Set());
    this.#lenders = Array.from({ length: nodes }, (_, at) => this.#lenderOf(at));
    for (const at of this.#lenders.keys()) {
      this.#tellNode(at);
      for (let free = nodeMilli * 0.85; free >= 1000;) {
        const cpuMilli = Math.min(free, [1000, 2000, 4000][Math.floor(this.#random.next() * 3)]!);
        free -= cpuMilli;
        this.#start(this.#taskOf(production, cpuMilli), at);
      }
    }
  }

  async live(days: number): Promise<Result> {
    for (this.#step = 0; this.#step < days * stepsPerDay; this.#step++) {
      await this.#clock.advance(stepMs);
      for (const one of this.#running.values()) one.use = this.#useOf(one);
      for (const lender of this.#lends ? this.#lenders : []) {
        lender.follow();
        await lender.watch();
      }
      for (const at of this.#lenders.keys()) this.#work(at);
      while (this.#waiting.size < backlog) {
        const task = this.#taskOf(batch, this.#random.next() < 0.5 ? 1000 : 2000);
        this.#waiting.set(task.metadata.uid!, task);
        this.#core.set(task);
      }
      for (const { queued, node, lent } of this.#core.decide(500).placed) {
        const task = this.#waiting.get(queued.task.uid)!;
        this.#waiting.delete(queued.task.uid);
        this.#core.bound(queued.task);
        this.#start(lent ? { ...task, spec: { ...task.spec, lent } } : task, Number(node.slice(1)));
      }
    }
    return this.#result;
  }

  #taskOf(priority: number, cpuMilli: number): Task {
    const name = `t${this.#count++}`;
    const requests = {
      cpu: formatMilliCpu(cpuMilli),
      memory: formatBytes(Math.ceil((cpuMilli / 1000) * 4 * gibibyte)),
    };
    return {
      apiVersion: 'gantry.dev/v1',
      kind: 'Task',
      metadata: { namespace: 'default', name, uid: name },
      spec: {
        containers: [{ name: 'main', command: ['true'], resources: { requests } }],
        terminationGracePeriodSeconds: 1,
        schedulerName: 'default-scheduler',
        priority,
        job: 'any',
      },
      status: { phase: 'Pending' },
    };
  }

  #start(task: Task, node: number): void {
    const bound: Task = {
      ...task,
      spec: { ...task.spec, nodeName: `n${node}` },
      status: { phase: 'Running' },
    };
    this.#core.set(bound);
    const cpuMilli = milliCpu(task.spec.containers[0]!.resources.requests!['cpu']!);
    const running: Running = {
      record: newRecord(bound, this.#clock.now()),
      node,
      cpuMilli,
      memoryBytes: (cpuMilli / 1000) * 4 * gibibyte,
      use: 0,
      usual: 0.2 + this.#random.next() * 0.25,
      burstsUntil: 0,
      work: (cpuMilli / 1000) * (10 + this.#random.next() * 50),
      done: 0,
    };
    this.#running.set(task.metadata.uid!, running);
    this.#nodes[node]!.add(running);
  }

  #useOf(one: Running): number {
    if (one.record.task.spec.priority !== production) return 1;
    return Math.min(1, this.#load(one, { step: this.#step, random: this.#random }));
  }

  #on(node: number): Running[] {
    return [...this.#nodes[node]!];
  }

  /**
   * Advances a node's batch tasks by one step. Tasks on reclaimed resources share the CPU that the other
   * tasks leave unused.
   */
  #work(node: number): void {
    const tasks = this.#on(node);
    const isGuest = ({ record }: Running): boolean => record.task.spec.lent === true;
    const milli = (some: readonly Running[]): number =>
      some.reduce((sum, one) => sum + one.cpuMilli * one.use, 0);
    const guests = tasks.filter(isGuest);
    const left = nodeMilli - milli(tasks.filter((one) => !isGuest(one)));
    const speed = Math.max(0, Math.min(1, left / Math.max(1, milli(guests))));
    this.#result.guestDays += guests.length / stepsPerDay;
    for (const one of tasks) {
      if (one.record.task.spec.priority !== batch) continue;
      one.done += (one.cpuMilli / 1000) * (isGuest(one) ? speed : 1);
      if (one.done < one.work) continue;
      this.#result.coreHours += one.work / 60;
      this.#result.finished++;
      this.#remove(one);
    }
  }

  #remove(one: Running): void {
    this.#running.delete(one.record.uid);
    this.#nodes[one.node]!.delete(one);
    this.#core.remove(one.record.task);
  }

  #tellNode(at: number): void {
    const allocatable = { cpu: formatMilliCpu(nodeMilli), memory: formatBytes(nodeBytes), pods: '110' };
    const { reclaimable } = this.#lenders[at]!;
    const conditions: Node['status']['conditions'] = [{ type: 'Ready', status: 'True' }];
    const status = { allocatable, reclaimable, conditions };
    this.#core.set({
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name: `n${at}` },
      spec: {},
      status,
    } as Node);
  }

  #lenderOf(at: number): OvercommitManager {
    const usageOf = (tasks: readonly Running[]): GroupUsage => ({
      throttledPeriods: 0,
      memoryBytes: 0,
      rssBytes: 0,
      pids: 1,
      oomKills: 0,
      workingSetBytes: tasks.reduce((sum, one) => sum + one.memoryBytes * one.use, 0),
      cpuNanos: 1 + tasks.reduce((sum, one) => sum + one.done, 0),
    });
    return new OvercommitManager({
      halfLifeMs: 300_000,
      evictionsPerDay: 0.01,
      allocatable: { cpuMilli: nodeMilli, memoryBytes: nodeBytes },
      reserveBytes: nodeBytes * 0.05,
      memoryBytes: nodeBytes,
      availableBytes: async () => undefined,
      cgroupParent: '',
      cgroups: {
        usage: (path) => {
          if (path === buildCgroupOf('')) return usageOf([]);
          return usageOf(path === '' ? this.#on(at) : [this.#running.get(path.slice(1))!]);
        },
      },
      usage: {
        tasks: () =>
          this.#on(at).map((one) => {
            const measured = {
              usage: usageOf([one]),
              cpuMilli: one.cpuMilli * one.use,
              atMs: 0,
              monotonicMs: 0,
            };
            return { record: one.record, measured, containers: [], volumes: new Map() };
          }),
      },
      records: () => this.#on(at).map(({ record }) => record),
      evict: (uid) => {
        this.#result.ends++;
        this.#remove(this.#running.get(uid)!);
      },
      onChange: () => this.#tellNode(at),
      directory: '',
      logger: silentLogger,
      clock: this.#clock,
    });
  }
}
