/** The API server limits the Events about deleted objects, and keeps all others. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { VirtualClock } from '../../../../lib/clock.ts';
import { eventually } from '../../../kit/eventually.ts';
import { configMapDraft, configMaps, TestServer } from '../test-server.ts';

it('the oldest normal Events of the busiest namespace go first, also if a server dies midway', async () => {
  const clock = new VirtualClock();
  let server = await TestServer.start({ clock });
  onTestFinished(() => server.close());
  const countOf = async (prefix: string) =>
    (await server.store.list(`/registry/core/events/${prefix}`)).count;
  const record = async (prefix: string, { count = 1, type = 'Normal', about = {} } = {}): Promise<void> => {
    const [namespace, name] = prefix.split('/');
    const involvedObject = { apiVersion: 'v1', kind: 'ConfigMap', namespace, name: 'gone', ...about };
    const operations = Array.from({ length: count }, (_, index) => {
      const metadata = { namespace, name: `${name}-${index}` };
      const value = Buffer.from(
        JSON.stringify({ apiVersion: 'v1', kind: 'Event', metadata, involvedObject, type }),
      );
      return { type: 'put', key: `/registry/core/events/${prefix}-${index}`, value } as const;
    });
    await server.store.transact({ compares: [], operations });
  };
  const { uid } = (await server.post(configMaps, configMapDraft('app'))).body.metadata;
  await record('default/live', { about: { name: 'app', uid } });
  await record('default/replaced', { about: { name: 'app', uid: 'an-earlier-uid' } });
  // If this Event stayed, its author would learn that the object contains this text.
  await record('default/replaced-text', { about: { name: 'app', uid: 'ConfigMap' } });
  await record('default/live-by-name', { about: { name: 'app' } });
  await record('default/foreign', { about: { namespace: 'quiet' } });
  await record('default/unknown-kind', { about: { kind: 'Widget' } });
  await record('default/warning', { type: 'Warning' });
  await record('quiet/old', { count: 9 });
  await record('default/old', { count: 2600 });
  await record('default/new', { count: 2600 });
  const transact = server.store.transact.bind(server.store);
  let deletions = 0;
  const dying = vi.spyOn(server.store, 'transact').mockImplementation(async (transaction) => {
    if (transaction.operations[0]?.type === 'delete' && ++deletions > 1) throw new Error('killed');
    return transact(transaction);
  });
  await eventually('the first server has deleted one batch', async () => {
    await clock.advance(30_000);
    return deletions > 1;
  });
  await server.server.close();
  dying.mockRestore();
  expect(await countOf('')).toBe(5116);
  server = await TestServer.start({ clock, store: server.store });
  await eventually('the Events are trimmed', async () => (await countOf('')) === 5004);
  expect(await countOf('quiet/')).toBe(9);
  for (const [name, count] of Object.entries({
    live: 2,
    replaced: 0,
    foreign: 1,
    unknown: 1,
    warning: 1,
    new: 2600,
  }))
    expect(await countOf(`default/${name}`), name).toBe(count);
});
