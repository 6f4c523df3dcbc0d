/**
 * Create → bound with several API servers over one etcd: they share no state, so on a machine with cores for all
 * the rate grows until the busiest process fills its own. Here they may have to share them: read the CPU columns.
 */
import { sleep, systemClock } from '../../lib/clock.ts';
import { createScheduled, rounds } from '../kit/bound-tasks.ts';
import { Cell, createNodes } from '../kit/cell.ts';
import type { Table } from '../kit/table.ts';

const nodeCount = 5000;

export async function run(): Promise<Table> {
  const rows: Table['rows'] = [];
  for (const servers of [1, 2, 3, 4]) rows.push([servers, ...(await measure(servers))]);
  return {
    title: `Create → bound at ${nodeCount} simulated nodes over etcd, by the number of API servers`,
    columns: [
      'API servers',
      'tasks/s',
      'CPU ms per task',
      'etcd',
      'scheduler',
      'its API server',
      'busiest of the others',
    ],
    rows,
    notes: [
      'With several, the scheduler has one for itself, and tasks are created through the others.',
      'A process of Node fills one core: with a core for each, 0.25 ms per task are 4,000 tasks/s.',
    ],
  };
}

async function measure(serverCount: number): Promise<number[]> {
  const cell = await Cell.start('etcd');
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
      // Each server compiles for itself, over its own share of the tasks.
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
