/**
 * Compares the cost of a GET of one object on a plain Node.js server, a fastify server and the API server.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Task } from '../../api/kinds/resources.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { objectPath } from '../../client/resource-path.ts';
import { taskOf } from '../kit/bound-tasks.ts';
import { BenchCluster } from '../kit/control-plane.ts';
import type { ObjectServing } from '../kit/object-server.ts';
import { cpuSeconds } from '../kit/process-usage.ts';
import { requestRate } from '../kit/raw-load.ts';
import { percentile, type Table } from '../kit/table.ts';

const rounds = 5;
const count = 20_000;
const connections = 64;

interface Measured {
  name: string;
  config: ClusterConfig;
  cpuSeconds: () => number;
  rates: number[];
  microseconds: number[];
}

export async function run(): Promise<Table> {
  const cell = await BenchCluster.start('memory');
  const children: ChildProcess[] = [];
  try {
    const { metadata } = await cell.client.create(Task, taskOf('bench', 0, 'nobody'));
    const path = objectPath(Task, { namespace: 'default', name: metadata.name });
    const body = JSON.stringify(await cell.client.raw(path));
    const config = await cell.clusterConfig();
    const servers = [server('API server', config, () => cell.apiServerCpuSeconds())];
    for (const by of ['Node.js', 'fastify'] as const) {
      const child = fork(join(import.meta.dirname, '../kit/object-server.ts'));
      children.push(child);
      const [cert = '', key = ''] = ['crt', 'key'].map((ending) =>
        readFileSync(join(cell.pkiDirectory, `apiserver.${ending}`), 'utf8'),
      );
      child.send({ by, tls: { cert, key }, path, body } satisfies ObjectServing);
      const [port] = await once(child, 'message');
      const own = { ...config, server: `https://127.0.0.1:${port}` };
      servers.unshift(server(by, own, () => cpuSeconds(child.pid)));
    }
    // Alternate between the servers, so that background load affects all equally. Round 0 is a warm-up.
    for (let round = 0; round <= rounds; round++)
      for (const each of servers) await measure(each, path, round > 0);
    return {
      title: `GET of one object over TLS, ${connections} connections, medians of ${rounds} rounds`,
      columns: ['server', '/s', 'server CPU µs per request'],
      rows: servers.map(({ name, rates, microseconds }) => [
        name,
        percentile(rates, 0.5),
        percentile(microseconds, 0.5),
      ]),
      notes: ['The API server also performs authentication, authorization and rate limiting.'],
    };
  } finally {
    for (const child of children) child.kill();
    await cell.stop();
  }
}

function server(name: string, config: ClusterConfig, cpuSeconds: () => number): Measured {
  return { name, config, cpuSeconds, rates: [], microseconds: [] };
}

async function measure(of: Measured, path: string, counts: boolean): Promise<void> {
  const before = of.cpuSeconds();
  const rate = await requestRate({ servers: [of.config], request: () => ({ path }), count, connections });
  if (!counts) return;
  of.rates.push(rate);
  of.microseconds.push(((of.cpuSeconds() - before) * 1e6) / count);
}
