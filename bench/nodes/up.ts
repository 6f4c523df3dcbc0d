/**
 * Measures `gantry up` until the quickstart job runs, and `gantry down`, as whole commands.
 *
 *   npm run bench -- up [--runs 5] [--nodes 1,3] [--stores embedded,etcd] [--commit COMMIT]
 *   npm run bench -- up --laptop [--runs 5] [--nodes 1,3]     as root and as an ordinary user; requires root
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { clusterHome } from '../../cluster/local/cluster-home.ts';
import { offlineUnlessIsolated } from '../../test/kit/isolated-network.ts';
import type { Account } from '../../test/kit/world/account.ts';
import { World } from '../../test/kit/world/world.ts';
import { buildCommit } from '../kit/commit-build.ts';
import { checkoutScript, gantry, partsOf, quickstart } from '../kit/local-cluster.ts';
import { childCpuSeconds, cpuSeconds } from '../kit/process-usage.ts';
import { percentile, type Table } from '../kit/table.ts';
import { timeCommand } from '../kit/timed-command.ts';

export async function run(args: string[]): Promise<Table> {
  const options = {
    runs: { type: 'string', default: '5' },
    nodes: { type: 'string', default: '1,3' },
    stores: { type: 'string', default: 'embedded,etcd' },
    commit: { type: 'string' },
    laptop: { type: 'boolean' },
  } as const;
  const { runs, nodes, stores, commit, laptop } = parseArgs({ args, options }).values;
  if (laptop) return onLaptop(Number(runs), nodes.split(','));
  // An earlier commit is built without engines, so a comparison uses the checkout.
  const own = commit === undefined ? gantry : checkoutScript;
  rmSync(join(own, own === checkoutScript ? '..' : '../..', '.code-cache'), { recursive: true, force: true });
  const builds = [{ name: 'working tree', program: own }];
  if (commit !== undefined) builds.push({ name: commit, program: join(await buildCommit(commit), 'gantry') });
  const rows: Table['rows'] = [['no code cache', 'embedded', 1, ...(await upAndDown(own, ['--nodes', '1']))]];
  for (const store of stores.split(','))
    for (const count of nodes.split(',')) {
      const flags = ['--nodes', count, ...(store === 'etcd' ? ['--etcd'] : [])];
      const trials = builds.map((build) => ({ ...build, results: [] as number[][] }));
      for (let index = 0; index < Number(runs); index++)
        for (const { program, results } of trials) results.push(await upAndDown(program, flags));
      for (const { name, results } of trials) rows.push([name, store, count, ...mediansOf(results)]);
    }
  return {
    title: `gantry up -f manifests/quickstart.yaml, and gantry down (medians of ${runs} runs)`,
    columns: ['build', 'store', 'nodes', 'up, s', 'CPU time of up, s', 'down, s'],
    rows,
    notes: [
      'The first row is one run, as after an installation. CPU time covers the command and all components.',
    ],
  };
}

/** Alternates between the two users of a machine behind NAT, with default flags. */
async function onLaptop(runs: number, nodeCounts: readonly string[]): Promise<Table> {
  const world = await World.create();
  const rows: Table['rows'] = [];
  try {
    const { root, user } = await world.add('laptop', 'home');
    for (const count of nodeCounts) {
      const trials = Object.entries({ root, ordinary: user }).map(([name, account]) => ({
        name,
        account,
        seconds: [] as number[],
      }));
      for (let index = 0; index <= runs; index++)
        for (const { account, seconds } of trials) seconds.push(await timeUp(account, count));
      for (const {
        name,
        seconds: [first, ...rest],
      } of trials)
        rows.push([name, count, first!, Math.min(...rest), percentile(rest, 0.5), Math.max(...rest)]);
    }
  } finally {
    await world.remove();
  }
  return {
    title: `Seconds from gantry up to a running job, on a laptop (${runs} runs after the first)`,
    columns: ['user', 'nodes', 'first', 'best', 'median', 'worst'],
    rows,
  };
}

async function timeUp(account: Account, nodes: string): Promise<number> {
  const startMs = performance.now();
  await account.sh(`gantry up --nodes ${nodes} -f /opt/gantry/manifests/quickstart.yaml`);
  const seconds = (performance.now() - startMs) / 1000;
  const runtimes = await account.sh(
    "gantry get nodes -o 'jsonpath={.items[*].status.nodeInfo.containerRuntimeVersion}'",
  );
  await account.sh('gantry down');
  if (!runtimes.includes('runc'))
    throw new Error(`the cluster ran no containers; its runtimes were ${runtimes}`);
  return seconds;
}

function mediansOf(results: readonly number[][]): number[] {
  const columns = [0, 1, 2].map((column) => results.map((result) => result[column]!));
  return columns.map((values) => percentile(values, 0.5));
}

async function upAndDown(program: string, flags: string[]): Promise<number[]> {
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  const env = { GANTRY_HOME: join(scratch, 'home'), KUBECONFIG: join(scratch, 'kubeconfig') };
  const figures: number[] = [];
  try {
    const up = await timeCommand(
      [program, 'up', ...offlineUnlessIsolated, '--name', 'bench', '-f', quickstart, ...flags],
      env,
    );
    const { supervisor, parts } = partsOf(
      clusterHome('bench', { home: scratch, gantryHome: env.GANTRY_HOME, isRoot: true }),
    );
    const pids = [supervisor!, ...Object.values(parts)].map(({ pid }) => pid);
    figures.push(
      up.seconds,
      pids.reduce((sum, pid) => sum + cpuSeconds(pid) + childCpuSeconds(pid), up.cpuSeconds),
    );
  } finally {
    figures.push((await timeCommand([program, 'down', '--name', 'bench'], env)).seconds);
    rmSync(scratch, { recursive: true, force: true });
  }
  return figures;
}
