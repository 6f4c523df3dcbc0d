/**
 * Measures create-to-bound throughput with several API servers on one etcd. The servers share no state, so
 * with enough cores the rate grows until the busiest process saturates one core. If the machine has fewer
 * cores, compare the CPU columns instead.
 */
import { sleep, systemClock } from '../../lib/clock.ts';
import { createScheduled, rounds } from '../kit/bound-tasks.ts';
import { BenchCluster, createNodes } from '../kit/control-plane.ts';
import type { Table } from '../kit/table.ts';

const nodeCount = 5000;

export async function run(): Promise<Table> {
  const rows: Table['rows'] = [];
  for (const servers of [1, 2, 3, 4]) rows.push([servers, ...(await measure(servers))]);
  return {
    title: `Create → bound with ${nodeCount} simulated nodes on etcd, by number of API servers`,
    columns: [
      'API servers',
      'tasks/s',
      'CPU ms per task',
      'etcd',
      'scheduler',
      "scheduler's API server",
      'busiest other API server',
    ],
    rows,
    notes: [
      'With several API servers, one is dedicated to the scheduler and tasks are created through the others.',
      'A Node.js process uses one core at most. With a core per process, 0.25 ms per task corresponds to 4,000 tasks/s.',
    ],
  };
}

async function measure(serverCount: number): Promise<number[]> {
  const cell = await BenchCluster.start('etcd');
  try {
    await createNodes(cell.client, nodeCount);
    const others = [];
    while (others.length < serverCount - 1) others.push(await cell.addApiServer());
    cell.startPart('scheduler');
    await sleep(systemClock, 3000);
    const creating = others.length > 0 ? others : [await cell.clusterConfig()];
    const { warm } = await rounds(
      cell,
      (round) => createScheduled(cell, creating, `round-${round}`),
      // Each API server needs its own JIT warm-up but handles only a share of the tasks, so run more warm-up
      // rounds.
      2 * serverCount,
    );
    const msOf = (part: string): number => warm.cpu.get(part) ?? 0;
    const all = [...warm.cpu.values()].reduce((sum, ms) => sum + ms, 0) - msOf('load');
    const creators = [...warm.cpu].filter(([part]) => part.startsWith('apiserver-')).map(([, ms]) => ms);
    const parts = [msOf('etcd-0'), msOf('scheduler'), msOf('apiserver'), Math.max(0, ...creators)];
    return [warm.result, all, ...parts];
  } finally {
    await cell.stop();
  }
}
