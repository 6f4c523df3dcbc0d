/** The permissions on stored images that the task of a build gets from its creator. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { builtImagesAnnotation } from '../../../../api/kinds/images/builder-task.ts';
import { storedImageName } from '../../../../api/kinds/images/image-versions.ts';
import { serviceAccountUser, type User } from '../../../../api/server/user.ts';
import { admin, TestServer, tasks } from '../test-server.ts';

const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/default';
const userNamed = (name: string): User => ({ name, groups: ['system:authenticated'] });
const [editor, runner] = [userNamed('editor'), userNamed('runner')];
const server = new TestServer();

beforeAll(async () => {
  await server.server.start();
  const rules = [{ apiGroups: ['gantry.dev'], resources: ['tasks'], verbs: ['*'] }];
  await server.post(`${rbac}/roles`, { metadata: { name: 'run' }, rules });
  const roles = { editor: { kind: 'ClusterRole', name: 'edit' }, runner: { kind: 'Role', name: 'run' } };
  for (const [name, roleRef] of Object.entries(roles))
    await server.post(`${rbac}/rolebindings`, {
      metadata: { name },
      roleRef,
      subjects: [{ kind: 'User', name }],
    });
  await server.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
});
afterAll(() => server.close());

function create(user: User, images: string | undefined, command = 'gantry-build') {
  const annotations = images === undefined ? {} : { [builtImagesAnnotation]: images };
  const spec = { serviceAccountName: 'default', containers: [{ name: 'build', command: [command] }] };
  return server.post(tasks, { metadata: { generateName: 'build-', annotations }, spec }, { user });
}

/** Asks whether a token that is bound to the task may push the repository. */
async function mayPush(
  task: { name: string; uid: string },
  repository: string,
  attributes: object = {},
): Promise<boolean> {
  const extra = {
    'authentication.kubernetes.io/pod-name': [task.name],
    'authentication.kubernetes.io/pod-uid': [task.uid],
  };
  const resourceAttributes = {
    verb: 'create',
    group: 'gantry.dev',
    resource: 'storedimages',
    subresource: 'content',
    namespace: 'default',
    name: storedImageName(repository),
    ...attributes,
  };
  const user = { ...serviceAccountUser('default', 'default'), extra };
  const reviews = '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews';
  return (await server.post(reviews, { spec: { resourceAttributes } }, { user })).body.status.allowed;
}

it('a builder pushes only its own images, in its own namespace, until it is deleted', async () => {
  const { metadata } = (await create(editor, 'shop:1,team/api')).body;
  expect([await mayPush(metadata, 'shop'), await mayPush(metadata, 'team/api')]).toEqual([true, true]);
  expect(await mayPush(metadata, 'other', { verb: 'get' })).toBe(true);
  expect(await mayPush(metadata, 'other')).toBe(false);
  expect(await mayPush(metadata, 'shop', { verb: 'delete' })).toBe(false);
  expect(await mayPush(metadata, 'shop', { namespace: 'kube-system' })).toBe(false);
  expect(await mayPush({ ...metadata, uid: 'earlier' }, 'shop')).toBe(false);
  await server.delete(`${tasks}/${metadata.name}`);
  await expect.poll(() => mayPush(metadata, 'shop')).toBe(false);
});

it('another program gets nothing from the annotation', async () => {
  expect(await mayPush((await create(editor, 'shop', 'sh')).body.metadata, 'shop')).toBe(false);
});

it('a user cannot give a task a permission that the user lacks', async () => {
  expect((await create(runner, 'shop')).status).toBe(403);
  expect((await create(editor, 'ghcr.io/acme/shop')).status).toBe(403);
  const qualified = (await create(admin, 'ghcr.io/acme/shop')).body.metadata;
  expect(await mayPush(qualified, 'ghcr.io/acme/shop', { subresource: 'qualified' })).toBe(true);
  const plain = (await create(runner, undefined)).body;
  plain.metadata.annotations = { [builtImagesAnnotation]: 'shop' };
  for (const path of ['', '/status'])
    expect((await server.put(`${tasks}/${plain.metadata.name}${path}`, plain, { user: runner })).status).toBe(
      403,
    );
});
