// @module-tag ci
/** Defragmentation, the NOSPACE alarm and a full disk, with a real etcd. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { defragmentLockKey, EtcdMaintenance } from '../../../../api/server/control-plane/etcd-maintenance.ts';
import { EtcdEndpoints } from '../../../../api/store/etcd-endpoints.ts';
import { probeMembers } from '../../../../api/store/etcd-members.ts';
import { EtcdStore } from '../../../../api/store/etcd-store.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { TestEtcd } from '../../../kit/etcd.ts';
import { eventually } from '../../../kit/eventually.ts';
import { needs, root } from '../../../kit/prerequisites.ts';
import { put, write } from '../../store/backend.ts';
import { TestServer } from '../test-server.ts';

const MiB = 2 ** 20;

async function start(size: number, { flags = [] as string[], dataDirectory = tmpdir() } = {}) {
  const members = await TestEtcd.startCluster(size, { arguments: flags });
  const endpoints = members.map(({ endpoint }) => endpoint);
  const options = { endpoints, dataDirectory, clock: systemClock, logger: silentLogger, deadlineMs: 20_000 };
  const [store, etcd] = [new EtcdStore(options), new EtcdEndpoints(options)];
  onTestFinished(async () => {
    etcd.close();
    await store.close();
    await Promise.all(members.map((member) => member.stop()));
  });
  const maintenance = new EtcdMaintenance({ ...options, store, etcd, minUnusedBytes: MiB });
  return { members, store, etcd, maintenance };
}

test('members are defragmented one at a time, the leader last, and only while all are healthy', async () => {
  const { members, store, etcd, maintenance } = await start(3);
  for (let round = 0; round < 6; round++) await write(store, put('k', randomBytes(MiB)));
  await write(store, put('k', 'small'));
  await store.compact((await store.status()).revision);
  const statuses = async () => (await probeMembers(etcd)).flatMap(({ status }) => status ?? []);
  const large = async () => (await statuses()).filter(({ sizeBytes }) => sizeBytes > 4 * MiB);
  await eventually('the compaction has freed the pages', async () => {
    // etcd releases pages with later commits.
    await write(store, put('k', 'small'));
    return (await large()).filter(({ usedBytes }) => usedBytes < MiB).length === 3;
  });

  await write(store, put(defragmentLockKey, '{}'));
  await maintenance.check();
  expect(await large()).toHaveLength(3);
  await write(store, { type: 'delete', key: defragmentLockKey });

  await maintenance.check();
  expect(await large()).toHaveLength(2);
  await maintenance.check();
  expect(await large()).toMatchObject([{ isLeader: true }]);

  const { endpoint } = (await statuses()).find(({ isLeader }) => !isLeader)!;
  const follower = members.find((member) => member.endpoint === endpoint)!;
  await follower.kill();
  await maintenance.check();
  expect(await large()).toHaveLength(1);
  await follower.launch();
  await eventually('the leader is defragmented', async () => {
    await maintenance.check();
    return (await large()).length === 0;
  });
});

test('a NOSPACE alarm is cleared once there is space, even if the first defragmentation freed too little', async () => {
  const { store, maintenance } = await start(1, { flags: ['--quota-backend-bytes', String(8 * MiB)] });
  let count = 0;
  const fill = async (): Promise<void> => {
    for (; count < 500; count++) await write(store, put(`k${count}`, randomBytes(MiB)));
  };
  await expect(fill()).rejects.toThrow(/reached its storage quota .* defragment it within a minute/);
  await maintenance.check();
  await expect(fill()).rejects.toMatchObject({ reason: 'InsufficientStorage' });

  for (let at = 1; at <= count; at++) await write(store, { type: 'delete', key: `k${at}` });
  await maintenance.check();
  expect(await store.shortage()).toBeUndefined();
  await write(store, put('after', randomBytes(MiB)));
  expect((await store.get('k0')).kv?.value).toHaveLength(MiB);
});

test('objects can be deleted through the API during a NOSPACE alarm, which frees the space', async () => {
  const { store, maintenance } = await start(1, { flags: ['--quota-backend-bytes', String(4 * MiB)] });
  const api = await TestServer.start({ store, batchWrites: true });
  onTestFinished(() => api.server.close());
  const core = '/api/v1/namespaces/default';
  const jobs = '/apis/gantry.dev/v1/namespaces/default/jobs';
  const template = { spec: { containers: [{ name: 'main', command: ['ls'] }] } };
  await api.post(jobs, { metadata: { name: 'web' }, spec: { type: 'Service', template } });
  await api.post(`${core}/secrets`, { metadata: { name: 'key' } });
  await api.post(`${core}/secrets`, { metadata: { name: 'held', finalizers: ['example.com/hold'] } });
  const create = (name: string) =>
    api.post(`${core}/configmaps`, {
      metadata: { name, labels: { size: 'large' } },
      data: { text: randomBytes(100_000).toString('hex') },
    });
  for (let count = 0; count < 500; count++) if ((await create(`c${count}`)).status !== 201) break;
  expect(await store.shortage()).toMatch(/delete objects that have no finalizers/);

  expect((await api.delete(`${core}/secrets/held`)).status).toBe(507);
  for (const path of [`${jobs}/web`, `${core}/secrets/key`, `${core}/configmaps/c0`]) {
    expect((await api.delete(path)).status).toBe(200);
    expect((await api.get(path)).status).toBe(404);
  }
  expect((await api.delete(`${core}/configmaps?labelSelector=size%3Dlarge`)).status).toBe(200);

  await maintenance.check();
  expect(await store.shortage()).toBeUndefined();
  expect((await create('after')).status).toBe(201);
  expect((await api.delete(`${core}/secrets/held`)).status).toBe(200);
});

test('errors report a full disk, both before and after etcd exits', needs(root), async () => {
  const disk = mkdtempSync(join(tmpdir(), 'gantry-full-'));
  await execa('mount', ['-t', 'tmpfs', '-o', 'size=65m', 'tmpfs', disk]);
  onTestFinished(async () => {
    await execa('umount', [disk]);
    rmSync(disk, { recursive: true });
  });
  const { members, store } = await start(1, { dataDirectory: disk });
  await write(store, put('a', '1'), put('b', '1'));
  const ballast = join(disk, 'ballast');
  writeFileSync(ballast, Buffer.alloc(2 * MiB));
  const message = `disk full: ${disk} has 63 MiB free`;
  await expect(write(store, put('a', '2'))).rejects.toThrow(message);
  expect(await store.shortage()).toContain(message);
  await write(store, { type: 'delete', key: 'b' });
  await members[0]!.kill();
  await expect(store.get('a')).rejects.toThrow(message);
  await members[0]!.launch();
  rmSync(ballast);
  await eventually('writes are accepted again', () =>
    write(store, put('a', '3')).then(
      () => true,
      () => false,
    ),
  );
});
