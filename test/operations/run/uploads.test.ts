// @module-tag ci
/** Follows a directory from the client through the API server to a node's volume, and to its deletion. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Job, Namespace, Node, RoleBinding, Task, Upload, Workflow } from '../../../api/kinds/resources.ts';
import { maxUploadBytes, unusedUploadMs } from '../../../api/kinds/tasks/upload-volume.ts';
import { storeKey } from '../../../api/server/objects/keys.ts';
import { openMemoryStore } from '../../../api/store/memory-store.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { prepareVolumesHook } from '../../../nodeagent/hooks/prepare-volumes.ts';
import type { NodeFacts } from '../../../nodeagent/node/node-facts.ts';
import { TaskVolumes } from '../../../nodeagent/volumes/task-volumes.ts';
import { unpackUpload } from '../../../nodeagent/volumes/unpack-upload.ts';
import { UploadSource } from '../../../nodeagent/volumes/upload-source.ts';
import { type PackedUpload, packUpload } from '../../../operations/run/pack-upload.ts';
import { listProjectFiles } from '../../../operations/run/project-files.ts';
import { sendUpload } from '../../../operations/run/send-upload.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';
import { project } from './project.ts';

const namespace = 'default';
const large = randomBytes(1024 ** 2);
const files = { 'a/run.sh': '#!/bin/sh\n', large, z: 'text' };
const specWith = (name: string) => ({
  volumes: [{ name: 'work', upload: { name } }],
  containers: [{ name: 'main', command: ['true'] }],
});

let cluster: TestCluster;
let store: ReturnType<typeof openMemoryStore>;
beforeEach(async () => {
  const clock = new VirtualClock();
  store = openMemoryStore({ clock, logger: silentLogger });
  cluster = await testCluster({ clock, store });
});
afterEach(async () => {
  await cluster.stop();
  await store.close();
});

async function send(directory: string): Promise<PackedUpload & { sentBytes: number }> {
  const packed = await packUpload(await listProjectFiles(directory));
  return { ...packed, sentBytes: await sendUpload({ client: cluster.client, namespace }, packed) };
}

const stored = async (): Promise<string[]> =>
  (await cluster.client.list(Upload, { namespace })).items.map(({ metadata }) => metadata.name).sort();

/** Fills a volume as the node agent does, and returns its directory. */
async function fill(name: string, volumeDirectory = project()): Promise<string> {
  const node = {
    volumeDirectory,
    uploads: new UploadSource(cluster.client, cluster.clock),
  } as unknown as NodeFacts;
  const own = record(task({ metadata: { namespace }, spec: { volumes: specWith(name).volumes } }));
  const volumes = new TaskVolumes(node, own, { read: async () => undefined });
  const container = { volumeMounts: [{ name: 'work' }] };
  const start = { record: own, containerRecord: own.containers[0], container, volumes, nowMs: () => 0 };
  const prepare = (wake: () => void) => prepareVolumesHook({ ...start, wake } as unknown as Start);
  await new Promise<void>((wake) => void prepare(wake).then((waiting) => waiting ?? wake()));
  const failure = await prepare(() => {});
  if (failure) throw new Error(failure.message);
  return join(volumeDirectory, own.uid, 'volumes/work');
}

describe('an upload volume', () => {
  it('holds the files, writable for every user and with their executable bits', async () => {
    const volume = await fill((await send(project(files))).name);
    expect(readFileSync(join(volume, 'large')).equals(large)).toBe(true);
    const modes = ['a', 'a/run.sh', 'z'].map((path) => statSync(join(volume, path)).mode & 0o7777);
    expect(modes).toEqual([0o777, 0o777, 0o666]);
  });

  it('can be empty', async () => {
    expect(readdirSync(await fill((await send(project())).name))).toEqual([]);
  });

  it('is filled again if the agent was killed while it unpacked, but never once it is complete', async () => {
    const { name } = await send(project({ z: 'text' }));
    const taskDirectory = project({ 'volumes/work.partial/half': '' });
    const volume = await fill(name, taskDirectory);
    expect(readdirSync(volume)).toEqual(['z']);
    writeFileSync(join(volume, 'z'), 'changed');
    expect(readFileSync(join(await fill(name, taskDirectory), 'z'), 'utf8')).toBe('changed');
  });

  it('names a missing Upload', async () => {
    await expect(fill('gone')).rejects.toThrow(/volume work: cannot read upload "gone".*not found/);
  });

  it.each([
    ['a path outside', { name: '../outside' }, '', /outside its target/],
    ['a link to the outside', { name: 'link', type: 'symlink', linkname: '..' }, undefined, /symbolic link/],
    ['a FIFO', { name: 'pipe', type: 'fifo' }, undefined, /not a regular file/],
    ['too much data', { name: 'zeros' }, Buffer.alloc(maxUploadBytes + 1), /more than 64Mi/],
  ] as const)('refuses an archive with %s', async (_what, header, content, message) => {
    const archive = pack();
    if (content === undefined) archive.entry(header);
    else archive.entry(header, content);
    archive.finalize();
    const volume = join(project(), 'task/work');
    mkdirSync(join(volume, '..'));
    const bytes = gzipSync(await buffer(archive as AsyncIterable<Buffer>), { level: 1 });
    await expect(unpackUpload([bytes], volume, new AbortController().signal)).rejects.toThrow(message);
    expect([existsSync(volume), existsSync(join(volume, '../outside'))]).toEqual([false, false]);
  });
});

describe('Uploads', () => {
  it('are sent again only where files have changed', async () => {
    expect((await send(project(files))).sentBytes).toBeGreaterThan(large.length);
    expect((await send(project(files))).sentBytes).toBe(0);
    const changed = await send(project({ ...files, z: 'other' }));
    expect(changed.sentBytes).toBeLessThan(1000);
    expect(readFileSync(join(await fill(changed.name), 'z'), 'utf8')).toBe('other');
  });

  it('stay while an unfinished job names them, also if the API server restarts', async () => {
    const used = await send(project(files));
    await send(project({ other: 'x' }));
    const spec = { template: { spec: specWith(used.name) } };
    const job = await cluster.client.create(Job, { metadata: { namespace, name: 'waits' }, spec });
    await cluster.clock.advance(unusedUploadMs / 2);
    await cluster.stop();
    cluster = await testCluster({ clock: cluster.clock, store });
    await cluster.clock.advance(unusedUploadMs / 2);
    expect(await stored()).toHaveLength(used.objects.length + 1);
    await cluster.clock.advance(unusedUploadMs);
    expect(await stored()).toEqual(used.objects.map(({ name }) => name).sort());
    await cluster.client.updateStatus(Job, { ...job, status: { phase: 'Complete' } });
    await cluster.clock.advance(unusedUploadMs + 120_000);
    expect(await stored()).toEqual([]);
  });

  it('stay for another full period if they are rewritten just before their deletion', async () => {
    const { name } = await send(project());
    const key = storeKey(Upload, `${namespace}/${name}`);
    const transact = store.transact.bind(store);
    let isRewritten = false;
    vi.spyOn(store, 'transact').mockImplementation(async (transaction) => {
      if (!isRewritten && transaction.operations.some((one) => one.type === 'delete' && one.key === key)) {
        const { value } = (await store.get(key)).kv!;
        await transact({ compares: [], operations: [{ type: 'put', key, value }] });
        isRewritten = true;
      }
      return transact(transaction);
    });
    await cluster.clock.advance(unusedUploadMs * 1.5);
    expect([isRewritten, await stored()]).toEqual([true, expect.arrayContaining([name])]);
    await cluster.clock.advance(unusedUploadMs);
    expect(await stored()).toEqual([]);
  });

  it('stay for a failed workflow, which can be retried, but not for a failed task', async () => {
    const { client, clock } = cluster;
    const [kept, released] = [await send(project({ a: '1' })), await send(project({ b: '2' }))];
    const metadata = { namespace, name: 'failed' };
    const steps = [{ name: 'one', job: { template: { spec: specWith(kept.name) } } }];
    await client.create(Workflow, { metadata, spec: { steps } as never });
    await client.create(Task, { metadata, spec: specWith(released.name) });
    const patch = { type: 'merge', body: { status: { phase: 'Failed' } } } as const;
    await client.patch(Workflow, metadata, patch, { subresource: 'status' });
    await client.patch(Task, metadata, patch, { subresource: 'status' });
    await clock.advance(unusedUploadMs * 1.5);
    expect(await stored()).toEqual(kept.objects.map(({ name }) => name).sort());
  });

  it('cannot be changed', async () => {
    const { name } = await send(project());
    const patch = cluster.client.patch(
      Upload,
      { namespace, name },
      { type: 'merge', body: { data: 'AAAA' } },
    );
    await expect(patch).rejects.toThrow(/immutable/);
  });

  it("can be read by the namespace's editors and by the nodes of their tasks, and by nobody else", async () => {
    const { name, objects } = await send(project(files));
    await cluster.client.create(Namespace, { metadata: { name: 'other' } });
    for (const [user, role, place] of [
      ['editor', 'edit', namespace],
      ['viewer', 'view', namespace],
      ['stranger', 'admin', 'other'],
    ] as const)
      await cluster.client.create(RoleBinding, {
        metadata: { namespace: place, name: user },
        subjects: [{ kind: 'User', name: user }],
        roleRef: { kind: 'ClusterRole', name: role },
      });
    for (const [node, place] of [
      ['n1', namespace],
      ['n2', 'other'],
    ] as const) {
      await cluster.client.create(Node, {
        metadata: { name: node },
        status: { allocatable: { pods: '9', cpu: '1', memory: '1Gi' } },
      });
      await cluster.client.create(Task, {
        metadata: { namespace: place, name: 't' },
        spec: { ...specWith(name), nodeName: node },
      });
    }
    const readers: string[] = [];
    for (const user of ['editor', 'viewer', 'stranger', 'system:node:n1', 'system:node:n2']) {
      const groups = ['system:authenticated', ...(user.startsWith('system:') ? ['system:nodes'] : [])];
      const client = cluster.clientAs({ name: user, groups });
      const reads = await Promise.allSettled(
        objects.map(({ name }) => client.get(Upload, { namespace, name })),
      );
      const allowed = reads.filter(({ status }) => status === 'fulfilled').length;
      if (allowed > 0) readers.push(`${user} ${objects.length - allowed} denied`);
    }
    expect(readers).toEqual(['editor 0 denied', 'system:node:n1 0 denied']);
  });
});
