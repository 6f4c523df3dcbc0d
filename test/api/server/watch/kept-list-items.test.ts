/** How many Pods a list converts, and that the kept items are never outdated. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { podView } from '../../../../api/kinds/pods/pod-view.ts';
import { CachedObject } from '../../../../api/server/objects/cached-object.ts';
import { KeptListItems } from '../../../../api/server/watch/kept-list-items.ts';
import { KindCache } from '../../../../api/server/watch/kind-cache.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { admin, storedForm, TestServer, taskDraft, tasks } from '../test-server.ts';

const pods = '/api/v1/namespaces/default/pods';
const as = (form: string) => ({ headers: { accept: `application/json;as=${form};v=v1;g=meta.k8s.io` } });
/** Unlike a user, a component adds no entry to managedFields. */
const component = { ...admin, name: 'system:gantry-controllers' };
const forms = [
  ['', {}],
  ['', storedForm],
  ['', { headers: { 'user-agent': 'kubectl' } }],
  ['', as('PartialObjectMetadataList')],
  ['', as('Table')],
  ['?includeObject=None', as('Table')],
  ['?includeObject=Object', as('Table')],
] as const;

async function start() {
  const clock = new VirtualClock(1_700_000_000_000);
  const server = await TestServer.start({ clock });
  const show = vi.spyOn(podView, 'show');
  onTestFinished(() => {
    show.mockRestore();
    return server.close();
  });
  for (const name of ['a', 'b', 'c']) await server.post(tasks, taskDraft(name));
  const listAll = async () => {
    show.mockClear();
    const lists = [];
    for (const [query, options] of forms) {
      const { body } = await server.get(pods + query, options);
      lists.push(body.items ?? body.rows);
    }
    return { lists, conversionsPerList: show.mock.calls.length / forms.length };
  };
  return { clock, server, listAll };
}

it('a repeated list converts no Pod in any form, also after a usage report', async () => {
  const { server, listAll } = await start();
  const { lists, conversionsPerList } = await listAll();
  expect(conversionsPerList).toBe(3);
  expect(await listAll()).toEqual({ lists, conversionsPerList: 0 });
  const amounts = { cpu: '5m', memory: '1Mi' };
  const usage = {
    time: '2023-11-14T22:13:20Z',
    windowSeconds: 60,
    p50: amounts,
    p95: amounts,
    p99: amounts,
    peak: amounts,
  };
  const reported = await server.mergePatch(`${tasks}/a/status`, { status: { usage } }, { user: component });
  expect(reported.body).toMatchObject({ status: { usage } });
  expect(await listAll()).toEqual({ lists, conversionsPerList: 0 });
});

it('a list shows changed and recreated Pods, and a list at an earlier revision does not', async () => {
  const { server, listAll } = await start();
  await listAll();
  const before = (await server.get(pods)).body;
  await server.mergePatch(`${tasks}/a`, { metadata: { labels: { new: 'yes' } } });
  await server.delete(`${tasks}/b`);
  const { uid } = (await server.post(tasks, taskDraft('b'))).body.metadata;
  const earlier = `${pods}?resourceVersionMatch=Exact&resourceVersion=${before.metadata.resourceVersion}`;
  expect((await server.get(earlier)).body).toEqual(before);
  const { lists, conversionsPerList } = await listAll();
  expect(conversionsPerList).toBe(2);
  expect(lists[0]).toMatchObject([{ metadata: { labels: { new: 'yes' } } }, { metadata: { uid } }, {}]);
  expect((await server.get(earlier)).body).toEqual(before);
});

it('a kept row equals a new one after time has passed', async () => {
  const { server, clock, listAll } = await start();
  await listAll();
  await clock.advance(7000);
  const [row] = (await server.get(pods, as('Table'))).body.rows;
  expect(row.cells).toContain('7s');
  expect([row]).toEqual((await server.get(`${pods}/a`, as('Table'))).body.rows);
});

it('a list that exceeds the limit still finds its first items, until a reset or ten minutes without a list', async () => {
  const [cache, clock] = [new KindCache(0), new VirtualClock(0)];
  const objects = ['a', 'b', 'c'].map((key) => new CachedObject(key, 1, Buffer.from('{}')));
  cache.reset(objects, 1);
  const kept = new KeptListItems(cache, clock, 25_000);
  const conversions = () => {
    const convert = vi.fn(() => ({ json: Buffer.alloc(10_000) }));
    for (const object of objects) kept.get('json', object, convert);
    return convert.mock.calls.length;
  };
  expect([conversions(), conversions()]).toEqual([3, 1]);
  cache.reset(objects, 1);
  expect([conversions(), conversions()]).toEqual([3, 1]);
  await clock.advance(600_000);
  expect([conversions(), conversions()]).toEqual([3, 1]);
});
