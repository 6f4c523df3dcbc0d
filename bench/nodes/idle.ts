/**
 * Measures the CPU time and memory of `gantry server` with its agent and no tasks. The machine is a network
 * namespace. Requires root.
 *
 *   npm run bench -- idle [--settle 60] [--seconds 60]
 */
import { parseArgs } from 'node:util';
import { sleep, systemClock } from '../../lib/clock.ts';
import { separateMachines } from '../../test/kit/world/world.ts';
import { childCpuSeconds, exactCpuSeconds, proportionalBytes, residentBytes } from '../kit/process-usage.ts';
import type { Table } from '../kit/table.ts';

const usedSeconds = (pid: number): number => exactCpuSeconds(pid) + childCpuSeconds(pid);

export async function run(args: string[]): Promise<Table> {
  const options = {
    settle: { type: 'string', default: '60' },
    seconds: { type: 'string', default: '60' },
  } as const;
  const { settle, seconds } = parseArgs({ args, options }).values;
  const { machines, remove } = await separateMachines('idle');
  const { idle } = machines;
  try {
    await idle.run('server', '--node-name', idle.name, '--address', idle.address);
    await sleep(systemClock, Number(settle) * 1000);
    const processes = Object.entries({ supervisor: idle.supervisor, ...idle.parts });
    const before = processes.map(([, pid]) => usedSeconds(pid));
    await sleep(systemClock, Number(seconds) * 1000);
    const figures = processes.map(([, pid], index) => [
      ((usedSeconds(pid) - before[index]!) * 100) / Number(seconds),
      proportionalBytes(pid) / 2 ** 20,
      residentBytes(pid) / 2 ** 20,
    ]);
    const totals = [0, 1, 2].map((column) => figures.reduce((sum, row) => sum + row[column]!, 0));
    return {
      title: `An idle server with its agent, over ${seconds} s`,
      columns: ['process', '% of a core', 'PSS, MiB', 'RSS, MiB'],
      rows: [...processes.map(([name], index) => [name, ...figures[index]!]), ['total', ...totals]],
      notes: [
        'RSS counts the Node.js binary once per process; PSS divides it among all processes that run it.',
      ],
    };
  } finally {
    await remove();
  }
}
