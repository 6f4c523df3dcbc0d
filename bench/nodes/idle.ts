/**
 * Measures the CPU time and memory of `gantry server` with its agent and no tasks. The machine is a network
 * namespace. Requires root. If `nomad` is on the PATH, a Nomad server with one node runs at the same time.
 *
 *   npm run bench -- idle [--settle 60] [--seconds 60]
 */
import { parseArgs } from 'node:util';
import { sleep, systemClock } from '../../lib/clock.ts';
import { sumBy } from '../../lib/sum.ts';
import { separateMachines } from '../../test/kit/world/world.ts';
import { hasNomad, withNomad } from '../kit/nomad.ts';
import { childCpuSeconds, exactCpuSeconds, proportionalBytes, residentBytes } from '../kit/process-usage.ts';
import type { Table } from '../kit/table.ts';

const usedSeconds = (pid: number): number => exactCpuSeconds(pid) + childCpuSeconds(pid);

type Row = [name: string, cpuPercent: number, proportionalMib: number, residentMib: number];

export async function run(args: string[]): Promise<Table> {
  const options = {
    settle: { type: 'string', default: '60' },
    seconds: { type: 'string', default: '60' },
  } as const;
  const { settle, seconds } = parseArgs({ args, options }).values;
  const { machines, remove } = await separateMachines('idle');
  const { idle } = machines;
  const rowsBeside = async (peers: Record<string, number>): Promise<Row[]> => {
    await idle.run('server', '--node-name', idle.name, '--address', idle.address);
    await sleep(systemClock, Number(settle) * 1000);
    const [own, others] = await Promise.all([
      measure({ supervisor: idle.supervisor, ...idle.parts }, Number(seconds)),
      measure(peers, Number(seconds)),
    ]);
    const total = (column: 1 | 2 | 3): number => sumBy(own, (row) => row[column]);
    return [...own, ['total', total(1), total(2), total(3)], ...others];
  };
  try {
    return {
      title: `An idle server with its agent, over ${seconds} s`,
      columns: ['process', '% of a core', 'PSS, MiB', 'RSS, MiB'],
      rows: await (hasNomad ? withNomad(({ pid }) => rowsBeside({ Nomad: pid })) : rowsBeside({})),
      notes: [
        'RSS counts the Node.js binary once per process; PSS divides it among all processes that run it.',
      ],
    };
  } finally {
    await remove();
  }
}

async function measure(pids: Record<string, number>, seconds: number): Promise<Row[]> {
  const before = Object.values(pids).map(usedSeconds);
  await sleep(systemClock, seconds * 1000);
  return Object.entries(pids).map(([name, pid], index) => [
    name,
    ((usedSeconds(pid) - before[index]!) * 100) / seconds,
    proportionalBytes(pid) / 2 ** 20,
    residentBytes(pid) / 2 ** 20,
  ]);
}
