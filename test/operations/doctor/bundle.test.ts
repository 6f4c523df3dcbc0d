import { setMaxListeners } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Event, Node, Secret, Task } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';
import { hostSources } from '../../../cluster/doctor/host-report.ts';
import { machineHome } from '../../../cluster/install/machine-home.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { createBundle } from '../../../operations/doctor/bundle.ts';
import { Redactor } from '../../../operations/doctor/bundle-redaction.ts';
import { commandInProcess } from '../../e2e/command-in-process.ts';
import { bundleFiles } from '../../kit/bundle-files.ts';
import { freePorts } from '../../kit/free-port.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

// Every planted value contains the word "planted".
const scratch = scratchPath('gantry-bundle-');
const home = machineHome({
  config: join(scratch, 'etc'),
  data: join(scratch, 'lib'),
  run: join(scratch, 'run'),
});
const namespace = 'kube-system';
let cluster: TestCluster;

function write(path: string, content: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

beforeAll(async () => {
  const record = { name: 'm1', server: { store: 'etcd://root:planted-store@10.0.0.1:2379' } };
  write(home.recordFile, JSON.stringify(record));
  write(join(home.pki, 'ca.key'), 'planted-key');
  write(join(home.config, 'admin.kubeconfig'), 'planted-kubeconfig');
  write(join(home.config, 'outbound.json'), 'planted-proxy');
  write(join(home.logs, 'audit.log'), 'planted-audit');
  write(join(home.logs, 'apiserver.log'), `${'x'.repeat(3 << 20)}planted-cut\nlistening\n`);
  cluster = await testCluster();
  const { client } = cluster;
  const stringData = { a: 'planted-secret "value"', b: 'planted-line-1\nplanted-line-2' };
  await client.create(Secret, { metadata: { namespace: 'default', name: 'db' }, stringData });
  const annotations = {
    'kubectl.kubernetes.io/last-applied-configuration': 'planted-applied',
    note: 'planted',
  };
  await client.create(Node, { metadata: { name: 'n1', annotations } });
  const env = [
    { name: 'SETTING', value: 'planted-environment' },
    { name: 'SHORT', value: 'planted' },
  ];
  const task = await client.create(Task, {
    metadata: { namespace, name: 'proxy', annotations },
    spec: { containers: [{ name: 'main', command: ['run', 'planted-argument'], env }] },
  });
  const state = { terminated: { exitCode: 3, message: 'planted-last-words' } };
  const status = { containerStatuses: [{ name: 'main', ready: false, restartCount: 0, state }] };
  await client.patch(Task, task.metadata, { type: 'merge', body: { status } }, { subresource: 'status' });
  const messages = [
    'Readiness probe failed: exit code 1: planted-probe\nplanted-probe-2',
    'postStart hook failed: HTTP 500: planted-hook',
    `failed with ${stringData.a}, planted-line-2, planted-environment and planted-own-token`,
    `${JSON.stringify(stringData.a)} ${encodeURIComponent(stringData.a)} ${btoa(stringData.a)}`,
  ];
  for (const [index, message] of messages.entries())
    await client.create(Event, {
      metadata: { namespace, name: `event-${index}` },
      involvedObject: { kind: 'Task', namespace, name: 'proxy' },
      message,
    });
});
afterAll(async () => {
  await cluster.stop();
  rmSync(scratch, { recursive: true, force: true });
});

async function bundleAs(client: Client): Promise<Record<string, string>> {
  const { signal } = new AbortController();
  setMaxListeners(0, signal);
  const { archive } = await createBundle({
    name: 'bundle',
    sources: await hostSources(home, undefined),
    connect: async () => ({
      client,
      config: { server: 'https://in-process', namespace, token: 'planted-own-token' },
    }),
    clock: cluster.clock,
    signal,
  });
  writeFileSync(join(scratch, 'bundle.tar.gz'), archive);
  return bundleFiles(join(scratch, 'bundle.tar.gz'));
}

it('the bundle has the state of the cluster and the machine, and none of the planted values', async () => {
  const files = await bundleAs(cluster.client);
  expect(Object.entries(files).filter(([, text]) => /planted|cGxhbnRl/.test(text))).toEqual([]);
  expect(files['machine/logs/apiserver.log']).toBe('listening\n');
  expect(files['machine/settings.json']).toContain('etcd://[redacted]@10.0.0.1:2379');
  expect(files['cluster/nodes.json']).toContain('"n1"');
  expect(files['cluster/system-tasks.json']).toContain('"exitCode": 3');
  expect(files['cluster/events.json']).toContain('Readiness probe failed: exit code 1');
  expect(files['cluster/events.json']).toContain(
    'failed with [redacted], [redacted], [redacted] and [redacted]',
  );
});

it('what a user may not read is listed as missing', async () => {
  const files = await bundleAs(cluster.clientAs({ name: 'alice', groups: [] }));
  expect(JSON.parse(files['missing.json']!)).toEqual(
    expect.arrayContaining(
      ['cluster/nodes.json', 'the search for values of Secrets'].map((item) => ({
        item,
        reason: expect.stringContaining('alice'),
      })),
    ),
  );
});

it('the command writes a bundle while the API server is down, and never overwrites a file', async () => {
  const [kubeconfig, file] = [join(scratch, 'kubeconfig'), join(scratch, 'down.tar.gz')];
  const config = {
    'current-context': 'c',
    contexts: [{ name: 'c', context: { cluster: 'c', user: 'c' } }],
    clusters: [{ name: 'c', cluster: { server: `https://127.0.0.1:${(await freePorts(1))[0]}` } }],
    users: [{ name: 'c', user: { token: 'planted-token' } }],
  };
  write(kubeconfig, JSON.stringify(config));
  const doctor = () =>
    commandInProcess(['doctor', '--only=cluster', '--test', '--bundle', file], {
      env: { KUBECONFIG: kubeconfig, GANTRY_HOME: scratch },
      timeoutMs: 60_000,
    });
  expect(await doctor()).toMatchObject({
    exitCode: 1,
    stdout: expect.stringContaining('missing: cluster/nodes.json'),
  });
  const files = await bundleFiles(file);
  expect(JSON.parse(files['findings.json']!)).toMatchObject({
    cluster: [{ check: 'access' }],
    test: [{ check: 'setup' }],
  });
  expect(Object.values(files).join()).not.toContain('planted');
  expect(await doctor()).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('exists already') });
});

it.each([
  ['https://alice:p@ss@proxy:3128/x', 'https://[redacted]@proxy:3128/x'],
  ['postgres://alice:a/b@db/shop', 'postgres://[redacted]@db/shop'],
  ['GET https://s3.example/a?X-Amz-Signature=abc failed', 'GET https://s3.example/a?[redacted] failed'],
  ['Authorization: Bearer abcdefgh123', 'Authorization: Bearer [redacted]'],
  ['join with 4xk2pq.0123456789abcdef now', 'join with [redacted] now'],
  ['eyJhbGciOiJSUzI1.eyJzdWIiOiJhIn0.c2ln', '[redacted]'],
  ['{"password":"a b","key":"default/web"}', '{"password":"[redacted]","key":"default/web"}'],
  ['{"msg":"{\\"token\\":\\"abc\\"}"}', '{"msg":"{\\"token\\":\\"[redacted]\\"}"}'],
  ['--token=abc AWS_SECRET_ACCESS_KEY="a b" x=1', '--token=[redacted] AWS_SECRET_ACCESS_KEY=[redacted] x=1'],
  ['-----BEGIN EC PRIVATE KEY-----\nMHc\\nQ==\n-----END EC PRIVATE KEY----- read', '[redacted] read'],
  [`client-key-data: ${'LS0tLS1CRUdJTi'.repeat(9)}`, 'client-key-data: [redacted]'],
])('a credential is recognized by its form: %j', (text, redacted) => {
  expect(new Redactor([]).text(text)).toBe(redacted);
});

it('addresses and digests stay readable, and overlapping values are hidden together', () => {
  const text = `pull https://registry:5000/shop@sha256:${'0a'.repeat(32)} from 10.0.0.1:443 for db-volume.18a0c3f2b1d4e5f6`;
  expect(new Redactor([]).text(text)).toBe(text);
  expect(new Redactor(['abcdefgh', 'efghijkl']).text('<abcdefghijkl>')).toBe('<[redacted]>');
});
