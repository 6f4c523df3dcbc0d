// @module-tag ci
/**
 * Restores an etcd backup while a client keeps running, so that the revisions it watched no longer belong to
 * etcd's history.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { EtcdStore } from '../../../api/store/etcd-store.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { TestEtcd } from '../../kit/etcd.ts';
import { FaultProxy } from '../../kit/fault-proxy.ts';
import { put, write } from './backend.ts';
import { eventually } from './wait-helpers.ts';
import { WatchRecorder } from './watch-recorder.ts';

const open = (endpoint: string): EtcdStore =>
  new EtcdStore({ endpoints: [endpoint], clock: systemClock, logger: silentLogger });

test("a watch is Expired after a restore, even if the restored etcd has passed the watch's revision", async () => {
  const backup = await mkdtemp(join(tmpdir(), 'gantry-backup-'));
  const etcd = await TestEtcd.start();
  const link = await FaultProxy.start(etcd.endpoint);
  const [watching, writing] = [open(link.endpoint), open(etcd.endpoint)];
  const first = await write(writing, put('k', '0'));
  await etcd.save(backup);
  await etcd.launch();
  const recorder = new WatchRecorder();
  watching.watch('', first, recorder);
  await eventually(() => write(writing, put('k', 'lost')));
  await recorder.count(2);
  await link.refuse();
  await etcd.restore(backup);
  await etcd.launch();
  for (const value of ['1', '2', '3']) await eventually(() => write(writing, put('k', value)));
  await link.accept();
  await recorder.ended();
  expect(recorder.error).toMatchObject({ reason: 'Expired' });
  expect(recorder.log).toEqual(['put k=0', 'put k=lost']);
  await Promise.all([watching.close(), writing.close()]);
  await Promise.all([link.stop(), etcd.stop(), rm(backup, { recursive: true })]);
});
