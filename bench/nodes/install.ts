/**
 * Measures the time from the release archive on disk to a ready node: install.sh, and then `gantry server` on a
 * simulated machine. Needs root. `--runs N` sets the number of runs, and GANTRY_RELEASE names built artifacts.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { archiveName, releaseArtifacts } from '../../test/e2e/release/artifacts.ts';
import { separateMachines } from '../../test/kit/world/world.ts';
import { percentile, type Table } from '../kit/table.ts';

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

async function measure(artifacts: string): Promise<number[]> {
  const { machines, remove } = await separateMachines('bench-install');
  const machine = machines['bench-install'];
  const prefix = join(machine.directory, 'prefix');
  try {
    const install = await secondsOf(() => execa('sh', [join(artifacts, 'install.sh'), '--prefix', prefix]));
    machine.command = [join(prefix, 'bin/gantry')];
    const server = await secondsOf(() => machine.run('server', '--node-name', machine.name));
    return [install, server, install + server];
  } finally {
    await remove();
  }
}

export async function run(args: string[]): Promise<Table> {
  const { values } = parseArgs({ args, options: { runs: { type: 'string', default: '5' } } });
  const artifacts = await releaseArtifacts();
  const runs: number[][] = [];
  for (let done = 0; done < Number(values.runs); done++) runs.push(await measure(artifacts));
  const steps = ['install.sh: verify and unpack', 'gantry server: until the node is ready', 'total'];
  return {
    title: 'From the release archive to a ready node, in seconds',
    columns: ['', 'median', 'least', 'most'],
    rows: steps.map((step, at) => {
      const samples = runs.map((times) => times[at] ?? 0);
      return [
        step,
        ...[percentile(samples, 0.5), Math.min(...samples), Math.max(...samples)].map((each) =>
          each.toFixed(1),
        ),
      ];
    }),
    notes: [
      `${runs.length} runs. The archive has ${Math.round(statSync(join(artifacts, archiveName)).size / 1e6)} MB.`,
    ],
  };
}
