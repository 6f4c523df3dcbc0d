// @module-tag ci
/** Transactions: writes to several objects are either all stored at one revision or not stored at all. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { ConfigMap } from '../../../../api/kinds/resources.ts';
import { allocationKey, storeKey } from '../../../../api/server/objects/keys.ts';
import { readAllocation } from '../../../../api/server/writes/allocation.ts';
import { type OpenedStore, stores } from '../../../kit/stores.ts';
import { addNode, configMaps, TestServer, taskDraft, tasks } from '../test-server.ts';

const transactions = '/apis/gantry.dev/v1/transactions';

const configMap = (name: string, data: Record<string, string> = {}): object => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name },
  data,
});
const creation = (name: string, data?: Record<string, string>): object => ({
  method: 'POST',
  path: configMaps,
  body: configMap(name, data),
});

describe.each(stores)('a transaction on %s', (_name, open) => {
  let opened: OpenedStore;
  let server: TestServer;
  const transact = (...operations: object[]) => server.post(transactions, { operations });
  const find = async (name: string) => (await server.get(`${configMaps}/${name}`)).status;

  beforeAll(async () => {
    opened = await open();
    server = await TestServer.start({ store: opened.store, batchWrites: true });
  });
  afterAll(async () => {
    await server.close();
    await opened.stop();
  });

  it('writes objects of several kinds at one revision and returns each of them', async () => {
    await server.post(configMaps, configMap('old'));
    await server.post(configMaps, configMap('changed', { a: '1' }));
    const { status, body } = await transact(
      { method: 'POST', path: tasks, body: taskDraft('one') },
      { method: 'DELETE', path: `${configMaps}/old` },
      { method: 'PUT', path: `${configMaps}/changed`, body: configMap('changed', { a: '2' }) },
      {
        method: 'PATCH',
        path: `${configMaps}/applied?fieldManager=test`,
        contentType: 'application/apply-patch+yaml',
        body: configMap('applied', { b: '1' }),
      },
    );
    expect(status).toBe(200);
    const [task, , changed, applied] = body.objects;
    expect(task).toMatchObject({ kind: 'Task', metadata: { name: 'one' } });
    expect(changed.data).toEqual({ a: '2' });
    const versions = [task, changed, applied].map(({ metadata }) => metadata.resourceVersion);
    expect(new Set(versions).size).toBe(1);
    expect(await find('old')).toBe(404);
  });

  it('checks the resourceVersion of an update that changes nothing at the commit', async () => {
    const { body } = await server.post(configMaps, configMap('guard'));
    const guard = { method: 'PUT', path: `${configMaps}/guard`, body };
    expect((await transact(guard)).body.objects).toEqual([body]);
    expect((await transact(guard, creation('in-time'))).body.objects[0]).toEqual(body);

    const { kv } = await opened.store.get(storeKey(ConfigMap, 'default/guard'));
    const write = opened.store.transact.bind(opened.store);
    const spy = vi.spyOn(opened.store, 'transact').mockImplementation(async (transaction) => {
      if (transaction.operations.some(({ key }) => key.endsWith('/too-late')))
        await write({ compares: [], operations: [{ type: 'put', key: kv!.key, value: kv!.value }] });
      return write(transaction);
    });
    const { status } = await transact(guard, creation('too-late'));
    spy.mockRestore();
    expect([status, await find('too-late')]).toEqual([409, 404]);
  });

  it('returns as many warnings of its operations as clients accept', async () => {
    const operations = Array.from({ length: 40 }, (_, index) => ({
      method: 'POST',
      path: `${configMaps}?fieldValidation=Warn&dryRun=All`,
      body: {
        ...configMap(`warned-${index}`),
        ...Object.fromEntries([...'abcdefghij'].map((name) => [`${name}${index}`.padEnd(30, 'x'), 1])),
      },
    }));
    const warnings = String((await transact(...operations)).headers['warning']);
    expect(warnings).toMatch(/a0x.*a1x.* of 400 warnings are not shown/);
    expect(warnings.length).toBeLessThan(12 * 1024);
  });

  it('stores nothing if one operation is rejected, and reports its index', async () => {
    const { status, body } = await transact(creation('first'), creation('changed'), creation('last'));
    expect({ status, reason: body.reason }).toEqual({ status: 409, reason: 'AlreadyExists' });
    expect(body.message).toBe('operations[1]: configmaps "changed" already exists');
    expect([await find('first'), await find('last')]).toEqual([404, 404]);
    const invalid = await transact(creation('first'), creation('Not A Name'));
    expect(invalid.body).toMatchObject({
      reason: 'Invalid',
      details: { causes: [{ field: 'metadata.name' }] },
    });
    expect(await find('first')).toBe(404);
  });

  it('retries when another client changes an object concurrently', async () => {
    await server.post(configMaps, configMap('counter'));
    const raise = (field: string) => ({
      method: 'PATCH',
      path: `${configMaps}/counter`,
      contentType: 'application/merge-patch+json',
      body: { data: { [field]: 'x' } },
    });
    const rounds = Array.from({ length: 8 }, (_, at) => transact(raise(`f${at}`), creation(`beside-${at}`)));
    expect((await Promise.all(rounds)).map(({ status }) => status)).toEqual(rounds.map(() => 200));
    expect(Object.keys((await server.get(`${configMaps}/counter`)).body.data)).toHaveLength(8);
  });

  it('with dryRun stores nothing', async () => {
    const { status } = await transact({ ...creation('dry'), path: `${configMaps}?dryRun=All` });
    expect({ status, found: await find('dry') }).toEqual({ status: 200, found: 404 });
  });

  it('is rejected if it writes one object twice', async () => {
    const { body } = await transact(creation('twin'), creation('twin'));
    expect(body).toMatchObject({ status: 'Failure', reason: 'BadRequest' });
    expect(await find('twin')).toBe(404);
    await server.post(configMaps, configMap('same'));
    const update = (value: string) => ({
      method: 'PUT',
      path: `${configMaps}/same`,
      body: configMap('same', { value }),
    });
    expect((await transact(update('1'), update('2'))).body.message).toContain('is written twice');
    expect((await server.get(`${configMaps}/same`)).body.data).toBeUndefined();
  });

  it('that is invalid does not fail other transactions in its batch', async () => {
    const all = [transact(creation('twin'), creation('twin')), transact(creation('innocent'))];
    expect((await Promise.all(all)).map(({ status }) => status)).toEqual([400, 200]);
  });

  it('can finish several tasks of one node, concurrently with other transactions', async () => {
    await addNode(server, 'n1', { cpu: '4', pods: '9' });
    const names = ['a', 'b', 'c', 'd', 'e', 'stays'];
    for (const name of names) {
      await server.post(tasks, taskDraft(name));
      await server.post(`${tasks}/${name}/binding`, { target: { kind: 'Node', name: 'n1' } });
    }
    const end = (name: string) => ({
      method: 'PATCH',
      path: `${tasks}/${name}/status`,
      contentType: 'application/merge-patch+json',
      body: { status: { phase: 'Succeeded' } },
    });
    const answers = await Promise.all([
      transact(end('a'), creation('with-a'), end('b')),
      transact(end('c')),
      transact(end('d'), end('e')),
    ]);
    expect(answers.map(({ status }) => status)).toEqual([200, 200, 200]);
    const { kv } = await opened.store.get(allocationKey('n1'));
    expect(Object.keys(readAllocation(kv).tasks)).toEqual(['default/stays']);
  });
});

describe('a transaction', () => {
  let server: TestServer;
  beforeAll(async () => {
    server = await TestServer.start();
  });
  afterAll(() => server.close());

  it.each([
    ['no operations', {}, 'operations: Required value'],
    ['too many', { operations: Array(101).fill(creation('x')) }, 'operations: Too many'],
    ['a read', { operations: [{ method: 'GET', path: configMaps }] }, 'operations[0].method: Unsupported'],
    [
      'a collection to delete',
      { operations: [{ method: 'DELETE', path: configMaps }] },
      'operations[0].path: Invalid',
    ],
    ['itself', { operations: [{ method: 'POST', path: transactions }] }, 'operations[0].path: Invalid'],
    [
      'an eviction',
      { operations: [{ method: 'POST', path: `${tasks}/x/eviction` }] },
      'operations[0].path: Invalid',
    ],
    ['escapes in a path', { operations: [{ method: 'PUT', path: `${configMaps}/%2e` }] }, 'path segment'],
  ])('with %s is refused', async (_case, body, message) => {
    const answer = await server.post(transactions, body);
    expect(answer).toMatchObject({ status: 400, body: { message: expect.stringContaining(message) } });
  });

  it('authorizes each of its operations', async () => {
    const user = { name: 'system:gantry-scheduler', groups: ['system:authenticated'] };
    const { status, body } = await server.post(transactions, { operations: [creation('x')] }, { user });
    expect(status).toBe(403);
    expect(body.message).toContain('operations[0]: configmaps is forbidden');
  });
});
