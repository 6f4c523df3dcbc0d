import { afterEach, beforeEach, expect, it } from 'vitest';
import { Lease } from '../../../api/kinds/resources.ts';
import { microTimestamp } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { fencedClient } from '../../../client/client-interceptor.ts';
import { onClock, type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { aborted } from '../../../lib/linked-abort.ts';
import { ignore } from '../../../lib/logger.ts';
import { acquireLock, type HeldLock, type LockRequest, lockTiming } from '../../../operations/lock/lock.ts';

const lease = { namespace: 'default', name: 'backup' };
const ttlMs = 15_000;
let cluster: TestCluster;
let locks: HeldLock[];

beforeEach(async () => {
  [cluster, locks] = [await testCluster(), []];
});
afterEach(async () => {
  await onClock(cluster.clock, Promise.all(locks.map((held) => held.release())));
  await cluster.stop();
});

async function acquire(identity: string, more: Partial<LockRequest> = {}): Promise<HeldLock> {
  const { client, clock } = cluster;
  const { signal } = new AbortController();
  const held = await onClock(
    clock,
    acquireLock({
      client,
      clock,
      lease,
      identity,
      ttlMs,
      timeoutMs: 0,
      signal,
      onWait: ignore,
      onRenewed: ignore,
      ...more,
    }),
  );
  locks.push(held);
  return held;
}

it('a new lock is acquired at once', async () => {
  const startMs = cluster.clock.monotonicMs();
  await acquire('a');
  expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(100);
});

it('a holder whose Lease is deleted and taken loses the lock, and has the lower token', async () => {
  const first = await acquire('a');
  await cluster.client.delete(Lease, lease);
  const second = await acquire('b');
  expect(Number(second.token)).toBeGreaterThan(Number(first.token));
  await cluster.clock.advance(2 * ttlMs * lockTiming.retry);
  expect([first.lost.aborted, second.lost.aborted]).toEqual([true, false]);
});

it('a live holder keeps the lock until it releases it, and recreates a deleted Lease', async () => {
  const first = await acquire('a');
  await expect(acquire('b', { timeoutMs: 20_000 })).rejects.toThrow('it is held by a');
  await cluster.client.delete(Lease, lease);
  await cluster.clock.advance(2 * ttlMs * lockTiming.retry);
  await expect(acquire('b')).rejects.toThrow('it is held by a');
  expect(first.lost.aborted).toBe(false);
  await onClock(cluster.clock, first.release());
  expect(Number((await acquire('b')).token)).toBeGreaterThan(Number(first.token));
});

it.each(['kept', 'deleted during the wait'])(
  'a disconnected holder has time to stop if the Lease is %s',
  async (state) => {
    let [isConnected, lostMs] = [true, Number.NaN];
    const client = fencedClient(cluster.client, () => {
      if (!isConnected) throw new Error('disconnected');
    });
    const first = await acquire('a', { client });
    first.lost.onabort = () => {
      lostMs = cluster.clock.monotonicMs();
    };
    isConnected = false;
    if (state !== 'kept') cluster.clock.after(1000, () => void cluster.client.delete(Lease, lease));
    const second = await acquire('b', { timeoutMs: state === 'kept' ? 0 : 2 * ttlMs });
    expect(cluster.clock.monotonicMs() - lostMs).toBeGreaterThan(ttlMs * lockTiming.grace);
    expect(Number(second.token)).toBeGreaterThan(Number(first.token));
  },
);

/** Stores the Lease of a holder that has just crashed, and whose clock was `skewMs` ahead. */
async function leaveLease(skewMs = 0): Promise<void> {
  const renewTime = microTimestamp(cluster.clock.now() + skewMs);
  await cluster.client.create(Lease, {
    metadata: lease,
    spec: { holderIdentity: 'dead', leaseDurationSeconds: 900, renewTime },
  });
}

it('the timeout bounds the wait for the Lease of a dead holder, until that Lease is clearly abandoned', async () => {
  await leaveLease();
  const startMs = cluster.clock.monotonicMs();
  await expect(acquire('a', { timeoutMs: 2000 })).rejects.toThrow(
    'lock "backup" was not acquired: it is held by dead',
  );
  expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(2100);
  await cluster.clock.advance(1800_000);
  await acquire('a', { timeoutMs: 2000 });
});

it('a wrong clock of the holder does not make a Lease look abandoned', async () => {
  await leaveLease(-86_400_000);
  await expect(acquire('a', { timeoutMs: 2000 })).rejects.toThrow('it is held by dead');
});

it('an old Lease that its holder keeps renewing does not look abandoned to a waiter with a wrong clock', async () => {
  const first = await acquire('a');
  const { clock } = cluster;
  const laterMs = clock.now() + 3 * ttlMs;
  await cluster.until(() => clock.now() > laterMs, { stepMs: 100 });
  const ahead = {
    now: () => clock.now() + 86_400_000,
    monotonicMs: () => clock.monotonicMs(),
    after: clock.after.bind(clock),
  };
  await expect(acquire('b', { clock: ahead, timeoutMs: 2000 })).rejects.toThrow('it is held by a');
  expect(first.lost.aborted).toBe(false);
});

it('the timeout bounds the wait for an API server that does not respond', async () => {
  const get = (_resource: unknown, _key: unknown, { signal }: { signal: AbortSignal }) =>
    aborted(signal).then(() => Promise.reject(signal.reason));
  const client = { get } as unknown as Client;
  const startMs = cluster.clock.monotonicMs();
  await expect(acquire('a', { client, timeoutMs: 2000 })).rejects.toThrow('the API server did not respond');
  expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(2100);
});

it('a missing permission or namespace ends the wait', async () => {
  const timeoutMs = Number.POSITIVE_INFINITY;
  const client = cluster.clientAs({ name: 'stranger', groups: ['system:authenticated'] });
  await expect(acquire('a', { client, timeoutMs })).rejects.toThrow('forbidden');
  await expect(acquire('a', { lease: { ...lease, namespace: 'absent' }, timeoutMs })).rejects.toThrow(
    'not found',
  );
});
