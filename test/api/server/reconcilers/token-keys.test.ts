/** API servers with different signing keys accept each other's service account tokens. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createTokenKey } from '../../../../api/server/access/pki.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import type { Store } from '../../../../api/store/store.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { TestServer } from '../test-server.ts';

const accounts = '/api/v1/namespaces/default/serviceaccounts';
let clock: VirtualClock;
let store: Store;
let servers: TestServer[];

beforeEach(() => {
  clock = new VirtualClock();
  store = openMemoryStore({ clock });
  servers = [];
});
afterEach(async () => {
  for (const { server } of servers) await server.close();
  await store.close();
});

async function serve(address: string, signing = createTokenKey()): Promise<TestServer> {
  const server = await TestServer.start({ store, clock, tokenKeys: { signing } });
  servers.push(server);
  server.server.advertise({ address, port: 6443 });
  await clock.advance(0);
  return server;
}

async function end(server: TestServer): Promise<void> {
  servers = servers.filter((each) => each !== server);
  await server.server.close();
}

/** Jumps the clock forward, skipping the timers in between, and then runs 30 seconds normally. */
async function pass(hours: number): Promise<void> {
  clock.jump(hours * 3_600_000);
  await clock.advance(30_000);
}

async function tokenOf(server: TestServer, expirationSeconds = 3600): Promise<string> {
  const { body } = await server.post(`${accounts}/robot/token`, { spec: { expirationSeconds } });
  return body.status.token;
}

async function takes({ server }: TestServer, token: string): Promise<boolean> {
  const { status } = await server.handle({
    method: 'POST',
    url: '/apis/authentication.k8s.io/v1/selfsubjectreviews',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: Buffer.from('{}'),
    signal: new AbortController().signal,
  });
  return status === 201;
}

test('a server accepts the tokens of another at once, and after that server has stopped', async () => {
  const [first, second] = [await serve('10.0.0.1'), await serve('10.0.0.2')];
  await first.post(accounts, { metadata: { name: 'robot' } });
  const [brief, long] = [await tokenOf(second), await tokenOf(second, 48 * 3600)];
  expect(await takes(first, brief)).toBe(true);
  await clock.advance(30_000);
  await end(second);
  await pass(47);
  expect([await takes(first, brief), await takes(first, long)]).toEqual([false, true]);
  await pass(2);
  expect((await store.list('/registry/tokenkeys/')).items.map(({ key }) => key)).toEqual([
    '/registry/tokenkeys/10.0.0.1:6443',
  ]);
});

test('the tokens of a server become invalid when it restarts with another key', async () => {
  const [first, second] = [await serve('10.0.0.1'), await serve('10.0.0.2')];
  await first.post(accounts, { metadata: { name: 'robot' } });
  const token = await tokenOf(second);
  await end(second);
  expect(await takes(first, token)).toBe(true);
  await serve('10.0.0.2');
  expect(await takes(first, token)).toBe(false);
});
