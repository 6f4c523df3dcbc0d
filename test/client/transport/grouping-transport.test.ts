import { expect, onTestFinished, test } from 'vitest';
import { Job, Service } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { jsonResponse } from '../../../api/server/http/request.ts';
import { componentNames, type User } from '../../../api/server/user.ts';
import { postTransaction } from '../../../api/server/verbs/transaction.ts';
import { HttpClient } from '../../../client/http-client.ts';
import { GroupingTransport } from '../../../client/transport/grouping-transport.ts';
import type { Transport, TransportRequest } from '../../../client/transport/transport.ts';
import { InProcessTransport, testCluster } from '../../../cluster/testing/test-cluster.ts';

async function connected(user: User, afterResponse = () => {}) {
  const cluster = await testCluster();
  onTestFinished(() => cluster.stop());
  const inner = new InProcessTransport(cluster.server, user);
  const sent: unknown[] = [];
  const request = (each: TransportRequest) => {
    sent.push(each.path.split('/').at(-1));
    return inner.request(each).finally(afterResponse);
  };
  const client = new HttpClient({
    transport: new GroupingTransport({ request } as Transport, cluster.clock),
  });
  const spec = { template: { spec: { containers: [{ name: 'main', command: ['true'] }] } } };
  const create = (name: string, namespace = 'default') =>
    client.create(Job, { metadata: { name, namespace }, spec });
  const stored = async () => (await cluster.client.list(Job)).items.length;
  return { client, sent, create, stored };
}

const controllers = { name: componentNames.controllers, groups: ['system:authenticated'] };
const outcomes = (...calls: Promise<unknown>[]) =>
  Promise.all(
    calls.map((call) =>
      call.then(
        (object) => (object as Job).metadata.name,
        ({ reason }) => reason,
      ),
    ),
  );

test('concurrent writes in one namespace share a request, and succeed or fail separately', async () => {
  const { client, sent, create, stored } = await connected(controllers);
  const missing = client.delete(Service, { namespace: 'default', name: 'missing' });
  expect(
    await outcomes(create('a'), create('a'), create('Bad'), missing, create('b'), create('c', 'kube-public')),
  ).toEqual(['a', 'AlreadyExists', 'Invalid', 'NotFound', 'b', 'c']);
  expect([sent, await stored()]).toEqual([['transactions', 'jobs'], 3]);
});

test.each([
  ['system:masters', ['a', 'b', 'c'], 3],
  ['another-tenant', Array(3).fill('Forbidden'), 0],
])(
  'the server refuses a group from %s, whose client then sends each write alone',
  async (group, expected, count) => {
    const { sent, create, stored } = await connected({
      name: 'user',
      groups: [group, 'system:authenticated'],
    });
    expect(await outcomes(create('a'), create('b'), create('c'))).toEqual(expected);
    expect(await stored()).toBe(count);
    await outcomes(create('d'), create('e'), create('f'));
    expect(sent).toEqual(['transactions', ...Array(6).fill('jobs')]);
  },
);

test('if the response is lost, every write reports that, and none is repeated', async () => {
  const { sent, create } = await connected(controllers, () =>
    Promise.reject(new ApiError('Timeout', 'lost')),
  );
  expect(await outcomes(create('a'), create('b'), create('c'))).toEqual(Array(3).fill('Timeout'));
  expect(sent).toEqual(['transactions']);
});

test.each([
  [[503, 503], 503],
  [[503, 504], 504],
  [[503, 201], 200],
])(
  'a group with the results %j gets %i, so that a client leaves an unable server',
  async (statuses, wanted) => {
    const requests = statuses.map((text) => ({ method: 'POST', path: '/api/v1/namespaces/a/events', text }));
    const { status } = await postTransaction({} as never, {} as never, {
      body: { requests },
      user: controllers,
      handle: async (_backend, { body }) => jsonResponse(Number(`${body}`), {}),
    });
    expect(status).toBe(wanted);
  },
);
