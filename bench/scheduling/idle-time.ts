/**
 * Compares `idleAfter: Auto` with fixed idle times on the loads of `gantry sim --policies`, as means over seeds.
 *
 *   npm run bench -- idle-time [SEED...]
 */
import { sumBy } from '../../lib/sum.ts';
import { comparePolicies, type LoadStudy } from '../../operations/simulate/policies.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

const settings = ['10m', '0s', 'Auto'];

export async function run(args: string[]): Promise<Table> {
  const seeds = args.length > 0 ? args.map(Number) : [101, 102, 103, 104];
  if (!seeds.every(Number.isInteger)) throw new UsageError('the seeds must be integers');
  const only = settings.map((setting) => `Gantry, idleAfter ${setting}`);
  const runs: LoadStudy[][] = [];
  for (const seed of seeds) runs.push(await comparePolicies({ seed, only, hours: 12, cores: 200 }));
  return {
    title: `Idle times of a node pool, for the seeds ${seeds.join(', ')}`,
    columns: [
      'load',
      'idleAfter',
      'points above the ideal policy',
      'worst seed',
      'mean wait, s',
      'p95 wait, s',
    ],
    rows: runs[0]!.flatMap(({ load }, loadAt) =>
      settings.map((setting, at) => {
        const studies = runs.map((each) => each[loadAt]!);
        const mean = (read: (study: LoadStudy) => number): number => sumBy(studies, read) / studies.length;
        const excess = ({ rows, knownEndsMachineHours = 0, leastMachineHours }: LoadStudy): number =>
          (100 * (rows[at]!.machineHours - knownEndsMachineHours)) / leastMachineHours;
        const waits = (['mean', 'p95'] as const).map((key) =>
          mean(({ rows }) => rows[at]!.waitingSeconds[key]),
        );
        return [load, setting, mean(excess), Math.max(...studies.map(excess)), ...waits];
      }),
    ),
  };
}
