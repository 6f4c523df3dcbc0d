/** Who may mount a PersistentVolume by name, without a claim. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestServer } from '../test-server.ts';
import { controllers, editor, Team } from './task-makers.ts';

const spec = {
  containers: [{ name: 'main', image: 'busybox' }],
  volumes: [{ name: 'other', persistentVolume: { name: 'pvc-1' } }],
};
const create = (path: string, user = editor) =>
  server.post(path, { metadata: { generateName: 'reader-' }, spec }, { user });

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  await Team.create(server, { name: 'team' });
});
afterAll(() => server.close());

test.each([
  ['a user', '/apis/gantry.dev/v1/namespaces/team/tasks', editor],
  ['a user, as a Pod', '/api/v1/namespaces/team/pods', editor],
  ["a controller, from a user's template", '/apis/gantry.dev/v1/namespaces/team/tasks', controllers],
])('a task of a tenant may not, if created by %s', async (_creator, path, user) => {
  const { status, body } = await create(path, user);
  expect(status).toBe(422);
  expect(body.message).toContain('spec.volumes[0].persistentVolume');
});

test('a task in kube-system may, but a tenant cannot create one', async () => {
  const path = '/apis/gantry.dev/v1/namespaces/kube-system/tasks';
  expect((await create(path)).status).toBe(403);
  expect((await create(path, controllers)).status).toBe(201);
});
