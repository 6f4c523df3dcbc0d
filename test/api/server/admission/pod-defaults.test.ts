import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestServer } from '../test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

const spec = { containers: [{ name: 'main', image: 'busybox' }] };
const create = async (more: object = {}) => {
  const pod = { metadata: { generateName: 'pod-' }, spec: { ...spec, ...more } };
  const { body } = await server.post('/api/v1/namespaces/default/pods', pod);
  return (await server.get(`/apis/gantry.dev/v1/namespaces/default/tasks/${body.metadata.name}`)).body.spec;
};
const addNode = async (name: string, status: 'True' | 'False') => {
  await server.post('/api/v1/nodes', { metadata: { name } });
  const conditions = [{ type: 'TaskNetworks', status, reason: 'Told', message: '' }];
  await server.mergePatch(`/api/v1/nodes/${name}/status`, { status: { conditions } });
};

it('a Pod defaults to its own network if every node supports task networks', async () => {
  expect((await create()).hostNetwork).toBeUndefined();
  await addNode('n1', 'True');
  expect((await create()).hostNetwork).toBe(false);
  expect((await create({ hostNetwork: true })).hostNetwork).toBe(true);
  const task = { metadata: { name: 'task' }, spec };
  const { body } = await server.post('/apis/gantry.dev/v1/namespaces/default/tasks', task);
  expect(body.spec.hostNetwork).toBeUndefined();
  await addNode('n2', 'False');
  expect((await create()).hostNetwork).toBeUndefined();
});

it('the nodeName of a new Pod becomes a node selector for the scheduler', async () => {
  const { nodeName, nodeSelector } = await create({ nodeName: 'n1', nodeSelector: { disk: 'ssd' } });
  expect({ nodeName, nodeSelector }).toEqual({
    nodeName: undefined,
    nodeSelector: { disk: 'ssd', 'kubernetes.io/hostname': 'n1' },
  });
});
