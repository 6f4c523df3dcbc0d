/**
 * `charts DIRECTORY [NAMES...] [--helm-only] [--parallel N]` takes each chart in the directory through an installation, an upgrade, a
 * failed upgrade, a rollback and a reinstallation, with plain Helm and with `gantry app`, and compares the clusters.
 */
import { existsSync, readdirSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { parseManifests } from '../../operations/apply/manifest.ts';
import { GitServer } from '../../test/kit/git-server.ts';
import { type TestAuthority, testAuthority } from '../../test/kit/test-authority.ts';
import { type ChartRun, type RunOptions, runChart } from '../kit/charts/chart-run.ts';
import { gantryApp, namespace, plainHelm } from '../kit/charts/chart-tools.ts';
import { ChartRepository, failingHook } from '../kit/charts/chart-versions.ts';
import { compareRuns, randomFields } from '../kit/charts/compare-runs.ts';
import { parallel } from '../kit/control-plane.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

interface Result {
  name: string;
  helm: ChartRun;
  problems: string[];
  guards: string[];
}

const maxShownProblems = 25;

export async function run(args: string[]): Promise<Table[]> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { 'helm-only': { type: 'boolean' }, parallel: { type: 'string', default: '3' } },
  });
  const [directory, ...named] = positionals;
  if (directory === undefined || !existsSync(directory))
    throw new UsageError(
      'usage: charts DIRECTORY [NAMES...] [--helm-only] [--parallel N], where DIRECTORY has a folder for each chart',
    );
  const charts = readdirSync(directory).filter((name) => existsSync(join(directory, name, 'Chart.yaml')));
  const unknown = named.find((name) => !charts.includes(name));
  if (unknown !== undefined || charts.length === 0)
    throw new UsageError(`${join(directory, unknown ?? '*', 'Chart.yaml')} does not exist`);
  if (!/^[1-9]\d*$/.test(values.parallel)) throw new UsageError('--parallel must be a positive integer');
  const version = await execa('helm', ['version', '--short'], { reject: false });
  if (version.failed) throw new UsageError('cannot run helm; install it and add it to the PATH');

  const pki = await testAuthority();
  const other = values['helm-only'] ? plainHelm : gantryApp;
  const results: Result[] = [];
  const names = named.length > 0 ? named : charts;
  await parallel(names.length, Number(values.parallel), async (index) => {
    const name = names[index]!;
    const startMs = performance.now();
    const result = await compareChart(name, resolve(directory, name), { pki, other });
    const { problems } = result;
    console.error(
      `${name}: ${problems.length} differences, ${Math.round((performance.now() - startMs) / 1000)} s`,
    );
    for (const problem of problems.slice(0, maxShownProblems)) console.error(`  ${problem}`);
    results[index] = result;
  });
  const guards = [...new Set(results.flatMap((result) => result.guards))].sort();
  const agreeing = results.filter(({ problems }) => problems.length === 0).length;
  return [
    {
      title: `Charts with plain Helm and with ${values['helm-only'] ? 'plain Helm again' : 'gantry app'}`,
      columns: ['chart', 'objects', 'hooks created', 'guards', 'differences'],
      rows: results.map(({ name, helm: { states }, guards, problems }) => [
        name,
        states[0]?.objects.length ?? 0,
        states
          .flatMap(({ hooks }) => hooks)
          .filter((event) => event.startsWith('create ') && !event.endsWith(failingHook)).length,
        guards.length,
        problems.length,
      ]),
      notes: [`${agreeing} of ${results.length} charts agree; Helm ${version.stdout}`],
    },
    {
      title: 'Guards that explain a difference',
      columns: ['guard', 'charts'],
      rows: guards.map((guard) => [guard, results.filter((result) => result.guards.includes(guard)).length]),
    },
  ];
}

async function compareChart(
  name: string,
  folder: string,
  { pki, other }: { pki: TestAuthority; other: RunOptions['startTool'] },
): Promise<Result> {
  const server = await GitServer.start();
  const scratch = await mkdtemp(join(tmpdir(), 'gantry-bench-'));
  const runWith = async (side: string, startTool: RunOptions['startTool']): Promise<ChartRun> => {
    const repository = await ChartRepository.create(server, side, folder);
    return runChart({ name, pki, repository, home: join(scratch, side), startTool });
  };
  try {
    // The runs lie between the two renderings, so that a field with the time differs too.
    const first = await render(name, folder);
    const [helm, gantry] = await Promise.all([runWith('helm', plainHelm), runWith('gantry', other)]);
    const { differences, guards } = compareRuns(
      helm.states,
      gantry.states,
      randomFields(first, await render(name, folder)),
    );
    const failures = Object.entries({ Helm: helm, Gantry: gantry }).flatMap(([tool, { failure }]) =>
      failure === undefined ? [] : `${tool} stopped at the ${failure}`,
    );
    return { name, helm, problems: [...failures, ...differences], guards: [...guards] };
  } finally {
    await server.stop();
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Returns nothing for a chart that does not render. The installation then reports why. */
async function render(name: string, folder: string): Promise<AnyObject[]> {
  const values = existsSync(`${folder}.values.yaml`) ? [`--values=${folder}.values.yaml`] : [];
  const args = ['template', name, folder, `--namespace=${namespace}`, ...values];
  const { stdout } = await execa('helm', args, { reject: false });
  return parseManifests(Buffer.from(stdout), name, { onDuplicateKey: () => {} }).map(({ object }) => object);
}
