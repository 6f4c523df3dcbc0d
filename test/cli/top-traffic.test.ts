/** Follows the reports of two proxies through the metrics history to `gantry top traffic`. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import type { Measurements } from '../../api/kinds/history/measurements.ts';
import { summarizeTraffic } from '../../api/kinds/history/traffic-summary.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Node, Role, RoleBinding, Task } from '../../api/kinds/resources.ts';
import { encodeFrame, portChannel } from '../../api/meta/streams/stream-channels.ts';
import { eventually } from '../kit/eventually.ts';
import { measuredAgents } from '../kit/measured-agents.ts';
import { type CommandLine, commandLine } from './command-line.ts';

/** Only the slots with the ages 1 and 6 belong to the last complete minute. */
const slots = [0, 1, 6, 7].map((age) => ({
  age,
  requests: 60,
  errors: 15,
  totalMs: 480,
  buckets: [0, 0, 0, 60],
}));
const series = [
  { kind: 'Ingress', namespace: 'default', route: 'shop', service: 'web', task: '', slots },
  { kind: 'HTTPRoute', namespace: 'other', route: 'private', service: 'private', task: '', slots },
];
let agent: WebSocketServer;
let line: CommandLine;

/** Stands for an agent's port forwarding to a proxy. The first two bytes of the response are the port. */
async function openStream(): Promise<WebSocket> {
  const socket = new WebSocket(`ws://127.0.0.1:${(agent.address() as AddressInfo).port}`);
  await once(socket, 'open');
  return socket;
}

beforeAll(async () => {
  agent = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  const body = JSON.stringify({ series });
  const response = Buffer.from(`\0\0HTTP/1.1 200 OK\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
  agent.on('connection', (socket) =>
    socket.once('message', () => socket.send(encodeFrame(portChannel.data, response))),
  );
  await once(agent, 'listening');
  line = await commandLine({ nodeClient: { ...measuredAgents(async () => []), openStream } });
  const { client, clock } = line.cluster;
  const merge = (status: object) => [{ type: 'merge', body: { status } }, { subresource: 'status' }] as const;
  await client.create(Node, { metadata: { name: 'n1' }, spec: {} });
  await client.patch(
    Node,
    { name: 'n1' },
    ...merge({
      addresses: [{ type: 'InternalIP', address: '10.0.0.1' }],
      daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
      allocatable: { cpu: '1', memory: '1Gi', pods: '10' },
    }),
  );
  for (const name of ['ingress', 'gateway-edge']) {
    const key = { namespace: 'kube-system', name };
    await client.create(Task, {
      metadata: { ...key, labels: { [jobNameLabel]: name } },
      spec: { containers: [{ name: 'main', command: ['true'] }] },
    });
    await client.commit({ mode: 'Incremental', binds: [{ ...key, node: 'n1' }] });
    await client.patch(
      Task,
      key,
      ...merge({ phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] }),
    );
  }
  await clock.advance(75_000);
  await eventually('a sample', async () => (await line.gantry('top traffic')).code === 0);
});
afterAll(async () => {
  await line.stop();
  agent.close();
});

it('adds up the proxies, for one namespace or all', async () => {
  expect((await line.gantry('top traffic')).out.split('\n')).toEqual([
    'NAME           REQUESTS/S   ERRORS   LATENCY(mean)   LATENCY(p95)   REQUESTS',
    expect.stringMatching(/^ingress\/shop +4 +25% +8ms +9.8ms +█+$/),
    expect.stringMatching(/^service\/web +4 +25% /),
    '',
  ]);
  expect((await line.gantry('top traffic -A')).out).toMatch(/^other +httproute\/private +4 /m);
  expect((await line.gantry('top traffic web --no-headers')).out).toMatch(/^service\/web .*\n$/);
});

it('shows a tenant only the kinds that it may read, in its own namespace', async () => {
  const { client } = line.cluster;
  const metadata = { namespace: 'default', name: 'reader' };
  await client.create(Role, {
    metadata,
    rules: [{ apiGroups: [''], resources: ['services'], verbs: ['list'] }],
  });
  await client.create(RoleBinding, {
    metadata,
    roleRef: { kind: 'Role', name: 'reader' },
    subjects: [{ kind: 'User', name: 'ann' }],
  });
  const user = { name: 'ann', groups: ['system:authenticated'] };
  expect((await line.gantry('top traffic --no-headers', { user })).out).toMatch(/^service\/web .*\n$/);
  for (const flag of ['-A', '-n other', 'private -n other'])
    expect(await line.gantry(`top traffic ${flag}`, { user })).toMatchObject({
      out: '',
      err: expect.stringContaining('forbidden'),
    });
});

it('keeps traffic out of the series of namespaces, whose blocks it shares', async () => {
  const measured = (await line.cluster.client.raw('/measurements?of=namespace')) as Measurements;
  expect(measured.series.map(({ name }) => name)).toEqual(['kube-system']);
});

it('counts a minute without a sample as idle, and weighs latency by requests', () => {
  const values = {
    requestRate: [1, null, 5],
    errorRate: [0, null, 3],
    latency: [70, null, 10],
    latencyP95: [90, null, 20],
  };
  expect(summarizeTraffic(values)).toEqual({ requestRate: 2, errorRate: 1, latency: 20, latencyP95: 90 });
});
