/**
 * Measures the duration of a Mesos allocation cycle, and the launch overhead of framework tasks compared with
 * native tasks (kit/framework-launches.ts).
 */
import { parseArgs } from 'node:util';
import { type Random, seededRandom } from '../../lib/random.ts';
import { Allocator } from '../../mesos/allocator/allocator.ts';
import type { OfferedResources } from '../../mesos/allocator/offered-resources.ts';
import { launches, startTimes } from '../kit/framework-launches.ts';
import { percentile, type Table } from '../kit/table.ts';

const agents = 1000;
const frameworks = 200;
const cycles = 50;

/** A simulated framework's response to an offer: the number of seconds for which it declines it. */
type Answer = (random: Random) => number;

const answers: Readonly<Record<string, Answer>> = {
  'all decline for 0 s': () => 0,
  'all decline for 5 s': () => 5,
  'half decline for an hour': (random) => (random.next() < 0.5 ? 3600 : 0),
};

/** Runs the benchmark. Arguments: `[allocation launches starts] [--cycles 50] [--nodes 1000]`. */
export async function run(args: string[]): Promise<Table[]> {
  const options = { cycles: { type: 'string' }, nodes: { type: 'string' } } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const has = (name: string): boolean => positionals.length === 0 || positionals.includes(name);
  const tables = [];
  if (has('allocation')) tables.push(allocations(Number(values.cycles ?? cycles)));
  if (has('launches')) tables.push(await launches(Number(values.nodes ?? agents)));
  if (has('starts')) tables.push(await startTimes());
  return tables;
}

function allocations(count: number): Table {
  return {
    title: `Allocation cycle: ${agents.toLocaleString('en-US')} agents, ${frameworks} frameworks in 50 roles`,
    columns: ['frameworks', 'offers per cycle', 'p50 ms', 'p99 ms', 'CPU ms'],
    rows: [
      ...Object.entries(answers).map(([name, answer]) => [name, ...measure(answer, count)]),
      ['all have declined every node', ...measureRefused(count)],
    ],
    notes: ['CPU ms: CPU time per allocation cycle, which is more reliable on a shared machine'],
  };
}

class Cell {
  nowMs = 0;
  readonly random = seededRandom(1);
  readonly allocator = new Allocator({ clock: { monotonicMs: () => this.nowMs }, random: this.random });

  constructor() {
    const room = { cpu: 32_000, memory: 128 * 2 ** 30, 'ephemeral-storage': 2 ** 40, pods: 110 };
    const ports = [{ begin: 31_000, end: 32_000 }];
    for (let at = 0; at < agents; at++) {
      const free = { ...room, cpu: 1000 + Math.floor(this.random.next() * 31_000) };
      this.allocator.setNode(`n${at}`, { total: room, free, ports });
    }
    const queues = Array.from({ length: 25 }, (_, at) => ({ name: `r${at}`, weight: 1 + (at % 3) }));
    const guaranteed = { cpu: (agents * room.cpu) / 100 };
    const limit = { cpu: (agents * room.cpu) / 10 };
    this.allocator.setQueues(queues.map((queue) => ({ ...queue, guaranteed, limit })));
    for (let at = 0; at < frameworks; at++) {
      const role = this.roleOf(`f${at}`);
      this.allocator.setFramework(`f${at}`, { roles: [role] });
      this.allocator.setUsed(`f${at}`, role, { cpu: at * 1000, memory: at * 2 ** 30 });
    }
  }

  roleOf(framework: string): string {
    return `r${Number(framework.slice(1)) % 50}`;
  }
}

function measure(answer: Answer, count: number): number[] {
  const cell = new Cell();
  return timed(count, () => {
    const offers = cell.allocator.allocate();
    return () => giveBack(cell, offers, answer);
  });
}

/** Measures the case in which every framework has a decline filter for every node. */
function measureRefused(count: number): number[] {
  const cell = new Cell();
  cell.allocator.setQueues([]);
  const ids = Array.from({ length: frameworks }, (_, at) => `f${at}`);
  for (const id of ids) cell.allocator.suppress(id);
  // Offer all nodes to each framework in turn, so that it can decline them.
  for (const id of ids) {
    cell.allocator.setFramework(id, { roles: [cell.roleOf(id)] });
    giveBack(cell, cell.allocator.allocate(), () => 3_600_000);
    cell.allocator.suppress(id);
  }
  for (const id of ids) cell.allocator.setFramework(id, { roles: [cell.roleOf(id)] });
  // Run one untimed cycle, because the allocator reconsiders every framework that was just updated.
  cell.allocator.allocate();
  return timed(count, () => {
    const offers = cell.allocator.allocate();
    return () => giveBack(cell, offers, () => 3_600_000);
  });
}

function giveBack({ allocator, random }: Cell, offers: readonly OfferedResources[], answer: Answer): number {
  for (const offer of offers) allocator.giveBack(offer, { refuseSeconds: answer(random) });
  return offers.length;
}

/**
 * Times `count` allocation cycles. `allocate` returns an untimed cleanup function, which returns the number
 * of offers.
 */
function timed(count: number, allocate: () => () => number): number[] {
  const times: number[] = [];
  let offers = 0;
  let cpuMs = 0;
  for (let cycle = 0; cycle < count; cycle++) {
    const [fromMs, from] = [performance.now(), process.cpuUsage()];
    const after = allocate();
    times.push(performance.now() - fromMs);
    const { user, system } = process.cpuUsage(from);
    cpuMs += (user + system) / 1000;
    offers += after();
  }
  return [offers / count, percentile(times, 0.5), percentile(times, 0.99), cpuMs / count];
}
