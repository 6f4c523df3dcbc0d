/**
 * Times everyday commands beside kubectl, and beside the least that a Node.js program needs for one request.
 *
 *   npm run bench -- commands [--runs 20]
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import {
  checkoutScript,
  gantry,
  type LocalCluster,
  onLocalCluster,
  quickstart,
} from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';
import { type CommandTime, timeCommand } from '../kit/timed-command.ts';

export function run(args: string[]): Promise<Table> {
  const { runs } = parseArgs({ args, options: { runs: { type: 'string', default: '20' } } }).values;
  return onLocalCluster((cluster) => measure(cluster, Number(runs)), ['--nodes', '1', '-f', quickstart]);
}

async function measure(cluster: LocalCluster, runs: number): Promise<Table> {
  const commands = Object.entries({
    'kubectl get pods': ['kubectl', 'get', 'pods', '--cache-dir', cluster.home.path('kubectl')],
    './gantry get pods': [checkoutScript, 'get', 'pods'],
    './gantry history job/web': [checkoutScript, 'history', 'job/web'],
    './gantry logs job/web --since 1m': [checkoutScript, 'logs', 'job/web', '--since', '1m'],
    'gantry get pods, of the build under test': [gantry, 'get', 'pods'],
    'gantry get pods, as npm installs it': [join(checkoutScript, '../dist/cli/main.js'), 'get', 'pods'],
    'Node.js, one request': [process.execPath, await writeBareClient(cluster)],
    'Node.js, empty program': [process.execPath, '-e', '0'],
  }).map(([name, words]) => ({ name, words, times: [] as CommandTime[] }));
  // The first run fills each command's caches.
  for (const { words } of commands) await timeCommand(words, cluster.env);
  for (let index = 0; index < runs; index++)
    for (const { words, times } of commands) times.push(await timeCommand(words, cluster.env));
  const medianMs = (times: CommandTime[]): number =>
    percentile(
      times.map(({ seconds }) => seconds * 1000),
      0.5,
    );
  return {
    title: `Commands against a local cluster (${runs} alternating runs)`,
    columns: ['command', 'median, ms', 'ratio to kubectl', 'mean CPU time, ms'],
    rows: commands.map(({ name, times }) => [
      name,
      medianMs(times),
      medianMs(times) / medianMs(commands[0]!.times),
      (times.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0) * 1000) / runs,
    ]),
  };
}

async function writeBareClient({ kubeconfig, home }: LocalCluster): Promise<string> {
  const { server, ca, clientCertificate: cert, clientKey: key } = await loadClusterConfig([kubeconfig]);
  const request = JSON.stringify([`${server}/api/v1/namespaces/default/pods`, { ca, cert, key }]);
  const file = home.path('bare-client.cjs');
  writeFileSync(file, `require('https').get(...${request}, (body) => body.pipe(process.stdout));`, {
    mode: 0o600,
  });
  return file;
}
