// @module-tag release
/**
 * 200 small stream jobs share a node pool with interactive sessions. Each job is a container that sums the records of
 * one TCP connection, so the source notices any restart or move as a further connection.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { manifest, scriptTemplate, TestNamespace } from './features/test-namespace.ts';
import { type CommandResult, LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('stream-jobs');
const space = new TestNamespace(cluster, 'default');
const sessions: { input: PassThrough; result: Promise<CommandResult> }[] = [];

type Totals = Record<'record' | 'slowest' | 'connections' | 'consumers' | 'wrongAnswers', number>;

const totals = async (): Promise<Totals> => JSON.parse(await space.output('logs', 'source-0-0', '--tail=1'));
const poolNodes = async (): Promise<string[]> =>
  (await space.output('get', 'nodes', '-l', 'pool=streams', '-o', 'name')).split('\n').filter(Boolean);

async function nodesOf(prefix: string): Promise<string[]> {
  return (await space.list<Task>('tasks'))
    .filter(({ metadata, status }) => metadata.name.startsWith(prefix) && status.phase === 'Running')
    .map(({ spec }) => `node/${spec.nodeName}`);
}

function service(name: string, template: object): object {
  return manifest('gantry.dev/v1', 'Job', name, {
    spec: { type: 'Service', priorityClassName: 'production', template },
  });
}

async function startStreams(from: number, to: number): Promise<void> {
  const script = `exec nc source 9000 -e awk '{ sum += $2; print $1, sum; fflush() }'`;
  const template = scriptTemplate(script, { resources: { requests: { cpu: '9m', memory: '4Mi' } } });
  await space.apply(
    ...Array.from({ length: to - from }, (_, at) => service(`stream-${from + at}`, template)),
  );
  await eventuallyPasses(async () => expect(await totals()).toMatchObject({ consumers: to }), 240_000);
}

/** Waits until every job has processed a record that was sent after this call. */
async function expectUninterrupted(count: number): Promise<void> {
  const { record } = await totals();
  await eventually('all jobs process further records', async () => (await totals()).slowest > record + 4);
  expect(await totals()).toMatchObject({ connections: count, consumers: count, wrongAnswers: 0 });
}

function openSession(cpu: string): void {
  const input = new PassThrough();
  const flags = [
    '-i',
    '--no-upload',
    '--image=busybox',
    `--cpu=${cpu}`,
    `--job-name=session-${sessions.length}`,
  ];
  sessions.push({
    input,
    result: cluster.gantry(['run', ...flags, '--', 'sh'], { input, timeout: 600_000 }),
  });
}

beforeAll(async () => {
  await cluster.up('--nodes', '1');
  const source = readFileSync(join(import.meta.dirname, 'stream-source.mjs'), 'utf8');
  const main = {
    name: 'main',
    command: [process.execPath, '--input-type=module', '--eval', source],
    resources: { requests: { cpu: '200m' } },
  };
  await space.deploy(
    service('source', {
      metadata: { labels: { app: 'source' } },
      spec: { terminationGracePeriodSeconds: 1, containers: [main] },
    }),
    manifest('v1', 'Service', 'source', { spec: { selector: { app: 'source' }, ports: [{ port: 9000 }] } }),
  );
  await eventuallyPasses(totals);
  // All other tasks then need the pool.
  await space.output('cordon', 'n1');
  const provider = { command: ['local-machine'] };
  const template = { cpu: 1, memory: '2Gi', labels: { pool: 'streams' } };
  const spec = { max: 6, template, provision: provider, release: provider, idleAfter: '10s' };
  await space.apply(manifest('gantry.dev/v1', 'NodePool', 'streams', { spec }));
});
afterAll(async () => {
  for (const { input } of sessions) input.end();
  await cluster.remove();
  await Promise.all(sessions.map(({ result }) => result));
});

it('the pool grows to two machines for the stream jobs', async () => {
  await startStreams(0, 190);
  await expectUninterrupted(190);
  await eventuallyPasses(async () => expect(await poolNodes()).toHaveLength(2));
});

it('small sessions run beside the streams, and large ones get further machines', async () => {
  const streamNodes = await poolNodes();
  for (const cpu of ['0.05', '0.05', '0.6', '0.6']) openSession(cpu);
  await eventuallyPasses(async () => expect(await nodesOf('session-')).toHaveLength(4), 180_000);
  expect((await nodesOf('session-')).filter((node) => streamNodes.includes(node))).toHaveLength(2);
  expect(await poolNodes()).toHaveLength(4);
  // The new machines have the most room, but a stream job there would keep them after the sessions.
  await startStreams(190, 200);
  await expectUninterrupted(200);
});

it('the pool shrinks when the sessions end, and no stream job is interrupted', async () => {
  for (const { input } of sessions) input.end('seq 100000 | sort -rn | head -n 1\n');
  for (const { result } of sessions) expect(await result).toMatchObject({ exitCode: 0, stdout: '100000' });
  await eventuallyPasses(async () => expect(await poolNodes()).toHaveLength(2), 180_000);
  await expectUninterrupted(200);
});
