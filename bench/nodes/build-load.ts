/**
 * Measures a service without resource requests while a build in the cluster keeps every core busy, and before that
 * without a build. Requires root.
 *
 *   npm run bench -- build-load [--seconds 20] [--nodes 1,3]
 */
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism, cpus } from 'node:os';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { execa } from 'execa';
import { isBuildTask } from '../../api/kinds/images/builder-task.ts';
import { Node, Task } from '../../api/kinds/resources.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { eventually } from '../../test/kit/eventually.ts';
import { gantry, type LocalCluster, onLocalCluster } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';
import { startLoad, webObjects } from '../kit/web-service.ts';

const loopsPerCore = 4;
/** A response that takes longer counts as failed, as it does for a probe. */
const timeoutMs = 1000;

/** Each response takes a millisecond of CPU time. */
const server = `require('http').createServer((request, response) => {
  for (let start = process.cpuUsage(), used = 0; used < 1000; ) {
    const { user, system } = process.cpuUsage(start);
    used = user + system;
  }
  response.end('ok');
}).listen(8080)`;

export async function run(args: string[]): Promise<Table> {
  const options = {
    seconds: { type: 'string', default: '20' },
    nodes: { type: 'string', default: '1,3' },
  } as const;
  const { seconds, nodes } = parseArgs({ args, options }).values;
  const rows: Table['rows'] = [];
  for (const count of nodes.split(',')) {
    const measured = await onLocalCluster((cluster) => measure(cluster, Number(seconds)), ['--nodes', count]);
    rows.push(...measured.map((row) => [count, ...row]));
  }
  return {
    title: `200 requests per second through an Ingress for ${seconds} s, with and without a build`,
    columns: ['nodes', 'build', 'busy CPU, %', 'requests', 'failed', 'p50, ms', 'p99, ms', 'slowest, ms'],
    rows,
    notes: [`A request fails unless it gets the status 200 within ${timeoutMs} ms.`],
  };
}

async function measure(cluster: LocalCluster, seconds: number): Promise<Table['rows']> {
  const url = await startService(cluster);
  const alone = await underLoad(url, () => sleep(systemClock, seconds * 1000));
  const build = execa(gantry, ['build', '-t', 'busy', await writeContext(cluster, seconds)], {
    env: { ...cluster.env, GANTRY_BUILDER: 'cluster' },
  });
  let place = '';
  const beside = await underLoad(url, () =>
    Promise.all([build, placeOfBuild(cluster).then((found) => (place = found))]),
  );
  return [
    ['none', ...alone],
    [place, ...beside],
  ];
}

async function startService({ client, env }: LocalCluster): Promise<string> {
  const readinessProbe = { httpGet: { port: 8080 }, periodSeconds: 1 };
  const containers = [{ name: 'main', command: [process.execPath, '-e', server], readinessProbe }];
  const items = webObjects({ containers }, 1).filter(({ kind }) =>
    ['Job', 'Service', 'Ingress'].includes(kind),
  );
  await execa(gantry, ['apply', '--wait', '-f', '-'], {
    env,
    input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
  });
  const { addresses = [] } = (await client.list(Node)).items[0]!.status;
  const url = `http://${addresses.find(({ type }) => type === 'InternalIP')?.address}/`;
  await eventually('the Ingress responds', () =>
    fetch(url).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  return url;
}

async function writeContext({ kubeconfig }: LocalCluster, seconds: number): Promise<string> {
  const context = join(dirname(kubeconfig), 'context');
  mkdirSync(context);
  copyFileSync((await execa('which', ['busybox'])).stdout, join(context, 'busybox'));
  const loops = '/busybox sha256sum /dev/zero & '.repeat(loopsPerCore * availableParallelism());
  const command = JSON.stringify(['/busybox', 'sh', '-c', `${loops}/busybox sleep ${seconds}`]);
  writeFileSync(join(context, 'Dockerfile'), `FROM scratch\nCOPY busybox /\nRUN ${command}`);
  return context;
}

function placeOfBuild({ client }: LocalCluster): Promise<string> {
  return eventually('the build has a node', async () => {
    const specs = (await client.list(Task, { namespace: 'default' })).items.map(({ spec }) => spec);
    const node = specs.find(isBuildTask)?.nodeName;
    return (
      node && (specs.every(({ nodeName }) => nodeName === node) ? 'on the same node' : 'on another node')
    );
  });
}

async function underLoad(url: string, during: () => Promise<unknown>): Promise<number[]> {
  const stop = await startLoad({ start: (program, ...args) => execa(program!, args) }, url);
  const [idleBeforeMs, startMs] = [idleMs(), performance.now()];
  const [outcome] = await Promise.allSettled([during()]);
  const idleShare = (idleMs() - idleBeforeMs) / (performance.now() - startMs);
  const results = await stop(0);
  if (outcome.status === 'rejected') throw outcome.reason;
  const failed = results.filter(({ status, tookMs }) => status !== 200 || tookMs > timeoutMs);
  const times = results.map(({ tookMs }) => tookMs);
  return [
    100 * (1 - idleShare),
    results.length,
    failed.length,
    percentile(times, 0.5),
    percentile(times, 0.99),
    Math.max(...times),
  ];
}

/** Returns how long the average core has been idle. */
function idleMs(): number {
  const cores = cpus();
  return cores.reduce((sum, { times }) => sum + times.idle, 0) / cores.length;
}
