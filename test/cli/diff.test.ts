// @module-tag ci
import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { ConfigMap, Job, Lease, Namespace } from '../../api/kinds/resources.ts';
import { pastRevision } from '../../cli/history/past-revision.ts';
import { type CommandLine, commandLine } from './command-line.ts';

let line: CommandLine;
beforeAll(async () => {
  line = await commandLine();
});
afterAll(() => line.stop());
beforeEach(async () => {
  await line.gantry('delete jobs,configmaps,secrets --all --wait=false');
});

const key = { namespace: 'default', name: 'web' };
const manifest = `apiVersion: gantry.dev/v1
kind: Job
metadata: {name: web}
spec: {type: Service, replicas: 2, template: {spec: {containers: [{name: main, command: [sleep, "1"]}]}}}
`;

test('diff -f shows what the server would change, and changes nothing', async () => {
  expect(await line.gantry('diff -f -', { stdin: manifest })).toEqual({
    code: 1,
    out: 'job/web created\n',
    err: '',
  });
  await line.gantry('apply -f -', { stdin: manifest });
  expect(await line.gantry('diff -f -', { stdin: manifest })).toEqual({ code: 0, out: '', err: '' });
  const { code, out } = await line.gantry('diff -f -', {
    stdin: manifest.replace('replicas: 2', 'replicas: 3'),
  });
  expect({ code, out }).toEqual({ code: 1, out: 'job/web\n  spec.replicas: 2 → 3\n' });
  expect((await line.cluster.client.get(Job, key)).spec.replicas).toBe(2);
  expect((await line.gantry('diff -f -', { stdin: manifest.replace('replicas', 'replcas') })).code).toBe(2);
});

test('diff --from maps a time to a revision by using node lease renewals', async () => {
  const { client, clock } = line.cluster;
  const lease = { namespace: 'kube-node-lease', name: 'n1' };
  const renew = (): Promise<unknown> => {
    const body = { spec: { renewTime: new Date(clock.now()).toISOString() } };
    return client.patch(Lease, lease, { type: 'merge', body });
  };
  await client.create(Lease, { metadata: lease });
  await renew();
  await line.gantry('apply -f -', { stdin: manifest });
  // A tenant's Lease must not affect the result.
  await client.create(Lease, { metadata: key, spec: { renewTime: '2099-01-01T00:00:00.000000Z' } });
  // Commands also advance the clock, so a relative time such as 150s would name another moment in each of them.
  const times: string[] = [];
  for (let minute = 0; minute < 5; minute++) {
    times.push(new Date(clock.now() + 30_000).toISOString());
    await clock.advance(60_000);
    await renew();
    await line.gantry(`scale job/web --replicas ${10 + minute}`);
  }
  const [, , at11, at12] = times;
  expect((await line.gantry(`diff jobs --from ${at11}`)).out).toBe('job/web\n  spec.replicas: 11 → 14\n');
  expect((await line.gantry(`diff job/web --from ${at11} --to ${at12}`)).out).toBe(
    'job/web\n  spec.replicas: 11 → 12\n',
  );
  expect((await line.gantry(`get job/web --at ${at11} -o jsonpath={.spec.replicas}`)).out).toBe('11');
  await clock.advance(20_000);
  await renew();
  expect((await line.gantry('diff job/web --from 1s')).code).toBe(0);
  expect((await line.gantry('get job/web --at 1h')).err).toContain('not found');
  const { store } = line.cluster;
  await store.compact((await store.status()).revision);
  // After compaction, the recorded object history supplies the old versions.
  expect((await line.gantry('get job/web --at 1h')).err).toContain('not found');
  expect((await line.gantry(`get job/web --at ${at11} -o jsonpath={.spec.replicas}`)).out).toBe('11');
});

test.each(readdirSync('manifests'))(
  'diff of %s reports every object as created, including those that depend on the same manifest',
  async (file) => {
    const { code, out, err } = await line.gantry(`diff -f manifests/${file}`);
    expect({ code, err }).toEqual({ code: 1, err: '' });
    expect(out).toMatch(/^(\S+( in namespace \S+)? created\n)+$/);
  },
);

test('diff compares text line by line, and shows only the sizes of Secret values', async () => {
  const config = (colour: string, password: string): string => `apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data:
  page: |
    top
    ${colour}
  other: same
---
apiVersion: v1
kind: Secret
metadata: {name: settings}
stringData: {password: ${password}}
`;
  await line.gantry('apply -f -', { stdin: config('green', 'hunter2') });
  const changes = `configmap/settings
  data.page:
     top
    -green
    +blue
secret/settings
  data.password: 7 bytes → 8 bytes
`;
  const stdin = config('blue', 'hunter3!');
  expect((await line.gantry('diff -f -', { stdin })).out).toBe(changes);
  const { revision } = await line.cluster.store.status();
  await line.gantry('apply -f -', { stdin });
  expect((await line.gantry(`diff cm,secrets --from ${revision}`)).out).toBe(changes);
});

test('diff shows the namespace of objects in other namespaces', async () => {
  const { client } = line.cluster;
  await client.create(Namespace, { metadata: { name: 'team-a' } });
  const { metadata } = await client.list(ConfigMap);
  for (const namespace of ['default', 'team-a'])
    await client.create(ConfigMap, { metadata: { namespace, name: 'same' } });
  expect((await line.gantry(`diff cm -A --from ${metadata.resourceVersion}`)).out).toBe(
    'configmap/same created\nconfigmap/same in namespace team-a created\n',
  );
});

test('diff reports arguments that it cannot compare', async () => {
  const { metadata } = await line.cluster.client.list(Job);
  const past = `--from ${metadata.resourceVersion}`;
  const refusals = {
    [`job/typo ${past}`]: 'job/typo existed neither at the --from time nor at the --to time (default: now)',
    'jobs --to 5m': 'specify what to compare',
    jobs: 'specify what to compare',
    '-f web.yaml --to 5m': '-f compares manifests with the live objects',
    '-f web.yaml job/web': '-f compares manifests with the live objects',
  };
  for (const [words, message] of Object.entries(refusals))
    expect(await line.gantry(`diff ${words}`)).toMatchObject({
      code: 2,
      err: expect.stringContaining(message),
    });
});

test('a user who cannot read leases is advised to give a revision instead of a time', async () => {
  const { clock, clientAs } = line.cluster;
  const client = clientAs({ name: 'ann', groups: ['system:authenticated'] });
  await expect(pastRevision('5m', '--at', { client, clock })).rejects.toThrow('specify a revision from');
  expect(await pastRevision('1234', '--at', { client, clock })).toBe('1234');
});

test('diff --from without a resource type shows user changes to all kinds', async () => {
  const { client, clock } = line.cluster;
  const body = { data: { colour: 'green' } };
  const metadata = { namespace: 'default', name: 'before' };
  await client.create(ConfigMap, { metadata, data: { colour: 'red' } });
  await clock.advance(2 * 3_600_000);
  await client.patch(ConfigMap, metadata, { type: 'merge', body });
  await line.gantry('apply -f -', { stdin: manifest });
  await clock.advance(2000);
  const { code, out, err } = await line.gantry('diff --from 90m');
  expect({ code, err }).toEqual({ code: 1, err: '' });
  expect(out.split('\n').sort()).toEqual([
    '',
    '  data.colour: red → green',
    'configmap/before',
    'job/web created',
  ]);
  expect((await line.gantry('diff --from 12')).err).toContain('specify the resources to compare');
});

test('get --at rejects a time in the future', async () => {
  const { code, err } = await line.gantry(['get', 'jobs', '--at', '2199-01-01']);
  expect({ code, err }).toMatchObject({ code: 2, err: expect.stringContaining('is in the future') });
});
