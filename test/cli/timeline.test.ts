/** Tests `gantry timeline` for objects and nodes. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Application, ConfigMap, Event, Node, RoleBinding, Secret } from '../../api/kinds/resources.ts';
import { queryTimeline } from '../../operations/history/timeline.ts';
import { Discovery } from '../../operations/objects/discovery.ts';
import { eventually } from '../kit/eventually.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());

/** Returns the command's rows once its output contains `last`. The journal is written asynchronously. */
const linesOf = (words: string, last: string): Promise<string[]> =>
  eventually(`${last} in ${words}`, async () => {
    await line.cluster.clock.advance(1000);
    const { out } = await line.gantry(words);
    return out.includes(last) && out.trimEnd().split('\n').slice(1);
  });

test('the timeline of a node includes the placements and failures on it', async () => {
  const { client } = line.cluster;
  await client.create(Node, { metadata: { name: 'n1' }, spec: {} });
  const involvedObject = { kind: 'Task', namespace: 'default', name: 'web-0-0' };
  const message = 'assigned default/web-0-0 to n1: BestFit 18';
  const related = { kind: 'Node', name: 'n1' };
  const events = [
    { metadata: { name: 'a' }, reason: 'Scheduled', message, related },
    { metadata: { name: 'b' }, reason: 'OOMKilled', message: 'too much', source: { host: 'n1' } },
    { metadata: { name: 'c' }, reason: 'Other', message: 'elsewhere', source: { host: 'n2' } },
  ];
  for (const { metadata, ...event } of events) {
    const draft = {
      metadata: { namespace: 'default', ...metadata },
      involvedObject,
      type: 'Normal',
      ...event,
    };
    await client.create(Event, draft);
  }
  const lines = await linesOf('timeline node/n1', 'too much');
  expect(lines.map((one) => one.replace(/^[\d: -]+/, '').replace(/ {2,}/g, '  '))).toEqual([
    expect.stringMatching(/^node\/n1 {2}Created/),
    `task/web-0-0  Scheduled  ${message}`,
    'task/web-0-0  OOMKilled  too much  on n1',
  ]);
});

test('a very recent change appears exactly once, even with concurrent requests', async () => {
  await line.cluster.client.create(ConfigMap, { metadata: { namespace: 'default', name: 'fresh' } });
  const answers = await Promise.all([1, 2, 3].map(() => line.gantry('timeline cm/fresh')));
  for (const { out } of answers) expect(out.match(/configmap\/fresh/g)).toHaveLength(1);
});

test('changes within the same second appear in order', async () => {
  const metadata = { namespace: 'default', name: 'colours' };
  await line.cluster.client.create(ConfigMap, { metadata, data: { colour: 'red' } });
  for (const colour of ['green', 'blue'])
    await line.cluster.client.patch(ConfigMap, metadata, { type: 'merge', body: { data: { colour } } });
  const lines = await linesOf('timeline cm/colours', 'green → blue');
  expect(lines.map((one) => /created|data\S+ \w+ → \w+/.exec(one)?.[0])).toEqual([
    'created',
    'data.colour: red → green',
    'data.colour: green → blue',
  ]);
});

test('the timeline reads versions only of changed objects, and works without access to them', async () => {
  const { client: admin, clock } = line.cluster;
  const namespace = 'kube-public';
  await admin.create(RoleBinding, {
    metadata: { namespace, name: 'anna' },
    subjects: [{ kind: 'User', name: 'anna' }],
    roleRef: { kind: 'ClusterRole', name: 'view' },
  });
  for (const name of ['a', 'b', 'c']) await admin.create(Secret, { metadata: { namespace, name } });
  await admin.delete(Secret, { namespace, name: 'b' });
  await admin.patch(Secret, { namespace, name: 'c' }, { type: 'merge', body: { stringData: { a: 'b' } } });
  await linesOf(`timeline secret/c -n ${namespace}`, 'Changed');
  const client = line.cluster.clientAs({ name: 'anna', groups: ['system:authenticated'] });
  const raw = vi.spyOn(client, 'raw');
  const { entries } = await queryTimeline(
    { client, namespace, discovery: new Discovery(client, clock) },
    { targets: ['secrets'], namespace, from: clock.now() - 60_000, limit: 100 },
  );
  expect(entries.map(({ details }) => details.split(' ')[0])).toEqual([
    'created',
    'created',
    'created',
    'deleted',
    'by',
  ]);
  expect(raw.mock.calls.filter(([path]) => path.includes('versions'))).toHaveLength(1);
});

test('the timeline of an application shows its releases, without the logs of a failure', async () => {
  const { client } = line.cluster;
  const metadata = { namespace: 'default', name: 'shop' };
  await client.create(Application, { metadata, spec: {} });
  const release = { number: 1, time: '2030-01-01T00:00:00Z', commit: '1a2b3c4d5e', subject: 'Add a cart' };
  for (const status of [
    { releases: [{ ...release, phase: 'Underway' }] },
    { progress: 'waiting for job/web' },
    { releases: [{ ...release, phase: 'Failed', message: 'job/web crashes\n  a log line' }] },
  ])
    await client.patch(Application, metadata, { type: 'merge', body: { status } }, { subresource: 'status' });
  const lines = await linesOf('timeline application/shop', 'ReleaseFailed');
  expect(lines.slice(1).map((one) => one.split(/ {2,}/).slice(2))).toEqual([
    ['ReleaseStarted', 'release 1 (commit 1a2b3c4): Add a cart'],
    ['ReleaseFailed', 'release 1 (commit 1a2b3c4): job/web crashes'],
  ]);
});
