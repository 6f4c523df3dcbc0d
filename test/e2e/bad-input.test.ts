// @module-tag ci
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Job, Task } from '../../api/kinds/resources.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { isAlive, signal } from '../../cluster/host/process-identity.ts';
import { eventually, eventuallyPasses } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

function batch(name: string, container: object, spec: object = {}): string {
  return JSON.stringify({
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name },
    spec: {
      type: 'Batch',
      backoffLimit: 0,
      ...spec,
      template: { spec: { terminationGracePeriodSeconds: 1, containers: [{ name: 'main', ...container }] } },
    },
  });
}

describe('bad input on a running cluster', () => {
  const cluster = new LocalCluster('bad', { alwaysStartsProgram: true });
  let client: HttpClient;
  beforeAll(async () => {
    await cluster.up('--etcd', '--nodes', '2');
    client = connect(await loadClusterConfig([cluster.environment['KUBECONFIG']!]));
  });
  afterAll(() => {
    client?.close();
    return cluster.remove();
  });

  const apply = (manifest: string) => cluster.gantry(['apply', '-f', '-'], { input: manifest });
  const task = (name: string) => client.get(Task, { namespace: 'default', name });
  const deleteJob = (name: string) => client.delete(Job, { namespace: 'default', name });

  it.each([
    ['broken YAML', 'kind: Job\nmetadata: {name: web\n', /-?:\d+:\d+/],
    [
      'an unknown kind',
      'apiVersion: gantry.dev/v1\nkind: Jobb\nmetadata: {name: a}\n',
      /Jobb.*did you mean.*Job/s,
    ],
    [
      'a typo in a field',
      batch('typo', { image: 'busybox', comand: ['true'] }),
      /spec\.template\.spec\.containers\[0\]\.comand.*did you mean.*command/s,
    ],
    ['a wrong type', batch('wrong', { image: 'busybox' }, { completions: 'three' }), /spec\.completions/],
    [
      'a negative quantity',
      batch('negative', { image: 'busybox', resources: { requests: { cpu: '-5' } } }),
      /spec\.template\.spec\.containers\[0\]\.resources\.requests\[cpu\]: .* must be greater than or equal to 0/s,
    ],
    [
      'an absurd quantity',
      batch('absurd', { image: 'busybox', resources: { requests: { memory: '1Ei000' } } }),
      /memory/,
    ],
    ['a name that climbs', batch('../../etc', { image: 'busybox' }), /metadata\.name|name/],
    [
      'a prototype key',
      '{"apiVersion":"gantry.dev/v1","kind":"Job","metadata":{"name":"p"},"__proto__":{"x":1}}',
      /__proto__/,
    ],
  ])('%s is rejected with its location, and nothing is stored', async (_what, manifest, message) => {
    const { exitCode, stderr } = await apply(manifest);
    expect(exitCode).not.toBe(0);
    expect(stderr).toMatch(message);
    expect((await client.list(Job)).items).toEqual([]);
  });

  it('an image that does not exist leaves the task waiting with the reason', async () => {
    await apply(batch('noimage', { image: 'nowhere:1', command: ['true'] }));
    await eventuallyPasses(async () => {
      const waiting = (await task('noimage-0-0')).status.containerStatuses?.[0]?.state.waiting;
      expect(`${waiting?.reason} ${waiting?.message}`).toMatch(/image.*nowhere/is);
    });
    await deleteJob('noimage');
  });

  it("a command that does not exist fails the task with the runtime's error message", async () => {
    await apply(batch('nocommand', { image: 'busybox', command: ['/bin/nope'] }));
    const terminated = await eventually(
      'it failed',
      async () => (await task('nocommand-0-0')).status.containerStatuses?.[0]?.state.terminated,
    );
    expect(terminated).toMatchObject({ reason: 'ContainerCannotRun' });
    expect(terminated.message).toMatch(/nope/);
  });

  it('a task larger than any node stays pending with the reason and the closest node', async () => {
    await apply(
      batch('huge', { image: 'busybox', command: ['true'], resources: { requests: { cpu: '1000' } } }),
    );
    const pending = await eventually('a reason', async () => (await task('huge-0-0')).status.pending);
    expect(pending.message).toMatch(/cpu/);
    expect(pending.closest?.short['cpu']).toBeDefined();
    await eventuallyPasses(async () =>
      expect((await cluster.succeed('describe', 'task', 'huge-0-0')).stdout).toMatch(/FailedScheduling/),
    );
    await deleteJob('huge');
  });

  it('a task stays pending if its port is in use on every node', async () => {
    const port = { image: 'busybox', command: ['sleep', '1000'], ports: [{ containerPort: 8099 }] };
    await apply(batch('ports', port, { completions: 3 }));
    const pending = await eventually('one is pending for its port', async () => {
      const { items } = await client.list(Task, { labelSelector: 'gantry.dev/job=ports' });
      return (
        items.filter(({ spec }) => spec.nodeName !== undefined).length === 2 &&
        items.find(({ status }) => status.pending)?.status.pending
      );
    });
    expect(pending.message).toMatch(/port/);
    await deleteJob('ports');
  });

  it('up fails and names the port if it is in use', async () => {
    const other = new LocalCluster('bad-port', { alwaysStartsProgram: true });
    const { exitCode, stderr } = await other.gantry([
      'up',
      '--name',
      other.name,
      '--nodes',
      '0',
      '--port',
      String(cluster.record.apiPort),
    ]);
    expect(exitCode).not.toBe(0);
    expect(stderr).toContain(`--port ${cluster.record.apiPort}`);
    expect(existsSync(other.directory) || existsSync(other.runDirectory)).toBe(false);
    await other.remove();
  });

  it('a failed up names the component and shows the end of its log, and down cleans up', async () => {
    const other = new LocalCluster('bad-store', { alwaysStartsProgram: true });
    const { exitCode, stderr } = await other.gantry([
      'up',
      '--name',
      other.name,
      '--nodes',
      '0',
      '--store',
      'etcd://127.0.0.1:9',
      '--wait',
      '6s',
    ]);
    expect(exitCode).not.toBe(0);
    expect(stderr).toMatch(/last lines of .*apiserver\.log:\n.*etcd cannot be reached/s);
    expect(stderr).toMatch(/error: apiserver did not become ready within 6 s/);
    await other.remove();
    expect(other.traces()).toEqual([]);
  });

  it('a missing manifest file is reported with its path', async () => {
    const { exitCode, stderr } = await cluster.gantry(['apply', '-f', '/nowhere/x.yaml']);
    expect(exitCode).not.toBe(0);
    expect(stderr).toContain('/nowhere/x.yaml');
  });

  it('a 5 MB request body is rejected, and the server keeps running', async () => {
    const file = join(cluster.directory, 'big.yaml');
    writeFileSync(
      file,
      JSON.stringify({
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { name: 'big' },
        data: { text: 'x'.repeat(5_000_000) },
      }),
    );
    const { exitCode, stderr } = await cluster.gantry(['apply', '-f', file]);
    expect(exitCode).not.toBe(0);
    expect(stderr).toMatch(/large|limit/i);
    await cluster.succeed('get', 'nodes');
  });

  it.each(['clientPort', 'peerPort'] as const)(
    'etcd requires a certificate of its own CA on its %s',
    async (port) => {
      const read = (file: string): Buffer => readFileSync(join(cluster.directory, 'pki', file));
      const url = `https://127.0.0.1:${cluster.record.etcd[0]![port]}/version`;
      const statusAs = (name?: string): Promise<number | undefined> =>
        new Promise((resolve, reject) => {
          const identity = name && { cert: read(`${name}.crt`), key: read(`${name}.key`) };
          const options = { ca: read('store/ca.crt'), agent: false, ...identity };
          get(url, options, (response) => resolve(response.resume().statusCode)).on('error', reject);
        });
      expect(await statusAs('store/member')).toBe(200);
      await expect(statusAs()).rejects.toThrow();
      await expect(statusAs('admin')).rejects.toThrow();
    },
  );

  it('killing etcd during writes loses no acknowledged job, and writes resume when it restarts', {
    tags: ['release'],
  }, async () => {
    const etcd = cluster.parts.parts['etcd-0'];
    if (!etcd) throw new Error('no etcd part');
    const acknowledged: string[] = [];
    const writing = (async () => {
      for (let index = 0; index < 30; index++) {
        const { exitCode, stderr } = await apply(
          batch(`durable-${index}`, { image: 'busybox', command: ['true'] }, { suspend: true }),
        );
        if (exitCode === 0) acknowledged.push(`job.gantry.dev/durable-${index}`);
        else expect(stderr).toMatch(/error: /);
      }
    })();
    await eventually('some are written', () => acknowledged.length >= 3);
    signal(etcd, 'SIGKILL');
    await writing;
    await eventually('etcd is back', () => {
      const now = cluster.parts.parts['etcd-0'];
      return now !== undefined && now.pid !== etcd.pid && isAlive(now);
    });
    const { items } = await eventually('the API answers', () =>
      cluster.json<{ items: Job[] }>('get', 'jobs'),
    );
    const stored = new Set(items.map(({ metadata }) => `job.gantry.dev/${metadata.name}`));
    expect(acknowledged.filter((name) => !stored.has(name))).toEqual([]);
    expect((await apply(batch('after', { image: 'busybox', command: ['true'] }))).exitCode).toBe(0);
    await cluster.succeed('wait', 'job/after', '--for=condition=Complete', '--timeout=180s');
  });
});
