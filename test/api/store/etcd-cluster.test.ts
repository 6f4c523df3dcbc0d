// @module-tag release
/** Tests how the store behaves on a three-member etcd cluster when the leader dies or quorum is lost. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { EtcdEndpoints } from '../../../api/store/etcd-endpoints.ts';
import { EtcdStore } from '../../../api/store/etcd-store.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { seededRandom } from '../../../lib/random.ts';
import { TestEtcd } from '../../kit/etcd.ts';
import { put, write } from './backend.ts';
import { checkHistory, recordClients } from './history-checker.ts';
import { eventually, missingOrDuplicateRevisions, withReadRetries } from './wait-helpers.ts';
import { WatchRecorder } from './watch-recorder.ts';

describe('the etcd store on three members', () => {
  let members: TestEtcd[];
  let store: EtcdStore;
  beforeAll(async () => {
    members = await TestEtcd.startCluster(3, { durable: true });
    const endpoints = members.map(({ endpoint }) => endpoint);
    store = new EtcdStore({ endpoints, clock: systemClock, logger: silentLogger });
  });
  afterAll(async () => {
    await store?.close();
    await Promise.all((members ?? []).map((member) => member.stop()));
  });

  test('loses no acknowledged write, keeps watching and stays linearizable when the leader is killed', async () => {
    const first = await write(store, put('start', ''));
    const recorder = new WatchRecorder();
    const watch = store.watch('', first + 1, recorder);
    const leader = (await leaderOf(members))!;
    const clients = recordClients(withReadRetries(store), {
      clients: 16,
      turns: 80,
      random: seededRandom(5),
    });
    await recorder.count(50);
    await leader.kill();
    const operations = await clients;
    const last = await eventually(() => write(store, put('key-0', 'end')));
    await recorder.count(last - first);
    watch.cancel();
    await leader.launch();
    expect(missingOrDuplicateRevisions(recorder.revisions, first + 1, last - first)).toEqual([]);
    expect(checkHistory(operations, recorder.events.slice(0, -1))).toEqual([]);
  });

  test('a quiet watch stays open while its member responds', async () => {
    const endpoints = members.map(({ endpoint }) => endpoint);
    const etcd = new EtcdEndpoints({ endpoints, clock: systemClock, deadlineMs: 60_000 });
    const probes = async (): Promise<number> => {
      const metrics = await (await fetch(`http://${endpoints[0]}/metrics`)).text();
      return Number(/^grpc_server_started_total\{grpc_method="Status".*\} (\d+)$/m.exec(metrics)?.[1]);
    };
    const errors: unknown[] = [];
    const stream = await etcd.follow((client, options) => client.watchClient.watch(options));
    stream.on('error', (error) => errors.push(error));
    const before = await probes();
    await eventually(async () => expect(errors.length > 0 || (await probes()) >= before + 3).toBe(true));
    expect(errors).toEqual([]);
    stream.cancel();
    etcd.close();
  });

  test('moves a watch and a lease to another member when its member freezes', async () => {
    const [first, ...others] = members as [TestEtcd, ...TestEtcd[]];
    const near = new EtcdStore({
      endpoints: members.map(({ endpoint }) => endpoint),
      clock: systemClock,
      logger: silentLogger,
    });
    const recorder = new WatchRecorder();
    const last = await write(near, put('before-frozen', ''));
    const watch = near.watch('', last, recorder);
    await recorder.count(1);
    const lease = await near.grantLease(60);
    expect(await near.keepLeaseAlive(lease)).toBe(true);
    await first.pause();
    try {
      const elsewhere = new EtcdStore({
        endpoints: others.map(({ endpoint }) => endpoint),
        clock: systemClock,
        logger: silentLogger,
      });
      await eventually(() => write(elsewhere, put('while-frozen', '')));
      await recorder.count(2);
      expect(await eventually(() => near.keepLeaseAlive(lease))).toBe(true);
      await elsewhere.close();
    } finally {
      first.resume();
    }
    watch.cancel();
    await near.close();
  });

  test('fails calls without a quorum, and recovers when the quorum returns', async () => {
    const first = await eventually(() => write(store, put('before', '')));
    const recorder = new WatchRecorder();
    const watch = store.watch('', first, recorder);
    await recorder.count(1);
    const down = members.slice(1);
    await Promise.all(down.map((member) => member.kill()));
    const failure = { reason: expect.stringMatching(/^(Timeout|ServiceUnavailable)$/) };
    await expect(write(store, put('during', ''))).rejects.toMatchObject(failure);
    await expect(store.get('before')).rejects.toMatchObject(failure);
    await Promise.all(down.map((member) => member.launch()));
    const last = await eventually(() => write(store, put('after', '')));
    await recorder.count(last - first + 1);
    watch.cancel();
    expect(missingOrDuplicateRevisions(recorder.revisions, first, last - first + 1)).toEqual([]);
    expect(recorder.error).toBeUndefined();
  });
});

async function leaderOf(members: readonly TestEtcd[]): Promise<TestEtcd | undefined> {
  for (const member of members) if (await member.isLeader()) return member;
  return undefined;
}
