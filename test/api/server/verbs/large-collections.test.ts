/** The API server with large collections: more than a page of the store, and more than a chunk of a response. */

import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { names } from '../../../../api/kinds/names.ts';
import { reconnectHeader, spreadHeader } from '../../../../api/kinds/nodes/agent-spread.ts';
import { leaseHeader } from '../../../../api/kinds/nodes/lease-duration.ts';
import { usageHeader } from '../../../../api/kinds/nodes/usage-pace.ts';
import { CachedObject, encodeWrite } from '../../../../api/server/objects/cached-object.ts';
import { storeKey } from '../../../../api/server/objects/keys.ts';
import type { Operation } from '../../../../api/store/store.ts';
import { admin, nodeUser, TestServer } from '../test-server.ts';

let server: TestServer;
const root = '/api/v1/namespaces/large/configmaps';

function put(name: string, namespace = 'large'): Operation {
  const metadata = { name, namespace, labels: { app: 'web' } };
  const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { text: 'x'.repeat(1000) } };
  const key = storeKey(names.ConfigMap, `${namespace}/${name}`);
  return { type: 'put', key, value: encodeWrite(names.ConfigMap, object) };
}

const remove = (name: string): Operation => ({ type: 'delete', key: put(name).key });
const write = (...operations: Operation[]) => server.store.transact({ compares: [], operations });

beforeAll(async () => {
  server = await TestServer.start();
  await write(put('a', 'other'), ...Array.from({ length: 700 }, (_, at) => put(`m${100 + at}`)));
});
afterAll(() => server.close());

it.each([
  ['Table', 'rows'],
  ['PartialObjectMetadataList', 'items'],
])('a %s is built while the client reads it', async (form, field) => {
  const headers = { accept: `application/json;as=${form};v=v1;g=meta.k8s.io` };
  expect((await server.get(root, { headers })).body[field]).toHaveLength(700);
  const parse = vi.spyOn(CachedObject.prototype, 'parse');
  onTestFinished(() => parse.mockRestore());
  await server.server.handle({
    method: 'GET',
    url: root,
    headers,
    body: Buffer.alloc(0),
    user: admin,
    signal: new AbortController().signal,
  });
  expect(parse.mock.calls.length).toBeLessThan(600);
});

it('a list below 256 KiB is one buffer, which the audit log can record', async () => {
  const request = {
    method: 'GET',
    url: `${root}?limit=200`,
    headers: {},
    body: Buffer.alloc(0),
    user: admin,
  };
  const { body } = await server.server.handle({ ...request, signal: new AbortController().signal });
  expect(Buffer.isBuffer(body)).toBe(true);
});

it.each([`${root}?`, `${root}?labelSelector=app&`, '/api/v1/configmaps?'])(
  'the pages of %s form one snapshot without reading the store',
  async (path) => {
    await write(put('m799'), remove('m5555'));
    const { items: expected } = (await server.get(path)).body;
    let { items, metadata } = (await server.get(`${path}limit=200`)).body;
    await write(put('m100'), put('m400'), remove('m500'), put('m5555'), remove('m799'), put('a', 'other'));
    await write(put('m400'), put('m500'));
    await server.get(`${path}limit=1`);
    const list = vi.spyOn(server.store, 'list');
    onTestFinished(() => list.mockRestore());
    while (metadata.continue) {
      expect(metadata.remainingItemCount).toBe(
        path.includes('Selector') ? undefined : expected.length - items.length,
      );
      const { body } = await server.get(`${path}limit=200&continue=${metadata.continue}`);
      items = [...items, ...body.items];
      metadata = body.metadata;
    }
    expect(items).toEqual(expected);
    expect(list.mock.calls.filter(([prefix]) => prefix.includes('configmaps'))).toEqual([]);
  },
);

it('the server sends the reconnect period and the lease duration only to agents, and only in a large cluster', async () => {
  const spreadFor = async (group: string, header = spreadHeader): Promise<unknown> => {
    const certificate = { commonName: 'system:node:n1', organizations: [group] };
    const request = { method: 'GET', url: '/livez', headers: {}, body: Buffer.alloc(0), certificate };
    return (await server.server.handle({ ...request, signal: new AbortController().signal })).headers[header];
  };
  expect(await spreadFor('system:nodes')).toBeUndefined();
  for (let at = 0; at < 101; at++) await server.post('/api/v1/nodes', { metadata: { name: `n${at}` } });
  await server.get('/api/v1/nodes?limit=1');
  expect([await spreadFor('system:nodes'), await spreadFor('tenants')]).toEqual(['6060', undefined]);
  expect(await spreadFor('system:nodes', leaseHeader)).toBeUndefined();
  for (let at = 101; at < 1300; at++) await server.post('/api/v1/nodes', { metadata: { name: `n${at}` } });
  await server.get('/api/v1/nodes?limit=1');
  expect(await spreadFor('system:nodes', leaseHeader)).toBe('41');
  expect(await spreadFor('system:nodes', reconnectHeader)).toBe('11500');
  expect(await spreadFor('system:nodes', usageHeader)).toBe('52000');
});

it("a node's first read of a ConfigMap parses the tasks over several turns of the event loop", async () => {
  const tasks = Array.from({ length: 2100 }, (_, at): Operation => {
    const task = {
      metadata: { namespace: 'large', name: `t${at}` },
      spec: { containers: [] },
      status: { phase: 'Pending' },
    };
    return {
      type: 'put',
      key: storeKey(names.Task, `large/t${at}`),
      value: Buffer.from(JSON.stringify(task)),
    };
  });
  await write(...tasks);
  const turn = vi.fn();
  setImmediate(() => setImmediate(turn));
  expect((await server.get(`${root}/m100`, { user: nodeUser('n1') })).status).toBe(403);
  expect(turn).toHaveBeenCalled();
});
