/** Events expire automatically through store leases. */
import { expect, it } from 'vitest';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { TestServer } from '../test-server.ts';

const events = '/api/v1/namespaces/default/events';

it('an event expires an hour after its last write, and other objects stay', async () => {
  const clock = new VirtualClock();
  const server = await TestServer.start({ clock, store: openMemoryStore({ clock }) });
  for (const name of ['once', 'again'])
    await server.post(events, { metadata: { name }, involvedObject: {}, count: 1 });
  await clock.advance(50 * 60_000);
  await server.mergePatch(`${events}/again`, { count: 2 });
  await clock.advance(15 * 60_000);
  const { body } = await server.get(events);
  expect(body.items.map((event: { metadata: { name: string } }) => event.metadata.name)).toEqual(['again']);
  expect((await server.get('/api/v1/namespaces/default')).status).toBe(200);
  await clock.advance(60 * 60_000);
  expect((await server.get(events)).body.items).toEqual([]);
  await server.close();
});

it('a lost store lease fails one event write with 503 instead of 404, and is then replaced', async () => {
  const server = await TestServer.start();
  const create = async (name: string): Promise<number> =>
    (await server.post(events, { metadata: { name }, involvedObject: {} })).status;
  expect(await create('a')).toBe(201);
  const { kv } = await server.store.get('/registry/core/events/default/a');
  await server.store.revokeLease(kv!.leaseId);
  expect(await create('b')).toBe(503);
  expect(await create('b')).toBe(201);
  await server.close();
});
