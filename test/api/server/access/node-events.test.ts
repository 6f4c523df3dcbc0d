/** A node's certificate gives access to the events that the node recorded, and reveals nothing of other objects. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { addNode, nodeUser, TestServer, taskDraft, tasks } from '../test-server.ts';

const events = '/api/v1/namespaces/default/events';
const n1 = { user: nodeUser('n1') };
let server: TestServer;

function event(name: string, source: object): object {
  const involvedObject = { kind: 'Task', namespace: 'default', name: 'web' };
  return { metadata: { name }, involvedObject, reason: 'Failed', message: 'private text', source };
}

beforeAll(async () => {
  server = await TestServer.start();
  await server.post(events, event('of-n2', { host: 'n2' }), { user: nodeUser('n2') });
  await server.post(events, event('of-controller', { component: 'job-controller' }));
});
afterAll(() => server.close());

it('a node reads its own events and raises their count', async () => {
  expect((await server.post(events, event('own', { host: 'n1' }), n1)).status).toBe(201);
  expect((await server.get(`${events}/own`, n1)).status).toBe(200);
  expect((await server.mergePatch(`${events}/own`, { count: 2 }, n1)).body.count).toBe(2);
});

it.each(['of-n2', 'of-controller'])('a node neither reads nor takes over the event %s', async (name) => {
  const url = `${events}/${name}`;
  expect((await server.get(url)).body.message).toBe('private text');
  const answers = [
    await server.get(url, n1),
    await server.mergePatch(url, {}, n1),
    await server.mergePatch(url, { source: { host: 'n1' } }, n1),
    await server.put(url, event(name, { host: 'n1' }), n1),
  ];
  expect(answers.map(({ status }) => status)).toEqual([403, 403, 403, 403]);
});

it.each(['', '/status', '/resize'])(
  "the errors of a patch to tasks%s tell a node nothing about another node's task",
  async (subresource) => {
    await addNode(server, 'n2', { cpu: '4', pods: '10' });
    await server.post(tasks, taskDraft('web'));
    await server.post(`${tasks}/web/binding`, { target: { name: 'n2' } });
    const options = { ...n1, headers: { 'content-type': 'application/json-patch+json' } };
    for (const value of ['sleep', 'a wrong guess']) {
      const patch = [{ op: 'test', path: '/spec/containers/0/command/0', value }];
      const { status } = await server.raw('PATCH', `${tasks}/web${subresource}`, patch, options);
      expect(status).toBe(403);
    }
  },
);
