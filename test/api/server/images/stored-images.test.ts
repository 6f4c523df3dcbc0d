/** What the API server decides without the registry. test/e2e/builds.test.ts covers pushes and pulls. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { imagePinsAnnotation, imagePinsOf } from '../../../../api/kinds/images/image-pins.ts';
import { Job, Namespace, Node, RoleBinding, StoredImage, Task } from '../../../../api/kinds/resources.ts';
import type { ApiError } from '../../../../api/meta/api-error.ts';
import type { AnyObject } from '../../../../api/meta/object-meta.ts';
import { anonymousUser } from '../../../../api/server/user.ts';
import type { Client } from '../../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { deleteStoredImage, pruneStoredImages } from '../../../../operations/build/stored-images.ts';

const namespace = 'default';
const digestOf = (digit: string): string => `sha256:${digit.repeat(64)}`;
const version = (digit: string, tag: string) => ({
  digest: digestOf(digit),
  tags: [tag],
  sizeBytes: 1,
  pushTime: '2030-01-01T00:00:00Z',
});
const specWith = (...images: string[]) => ({
  containers: images.map((image, index) => ({ name: `c${index}`, image })),
});
const pinsOf = (task: unknown) =>
  [...imagePinsOf((task as AnyObject).metadata)].map(([image, { digest }]) => [image, digest]);

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await testCluster();
  const { client } = cluster;
  await client.create(Namespace, { metadata: { name: 'other' } });
  for (const name of ['shop', 'moving', 'postgres'])
    await client.create(StoredImage, {
      metadata: { namespace, name },
      repository: name,
      versions: [version('1', '1')],
      mirror: name === 'postgres',
    });
  for (const [user, role, place] of [
    ['editor', 'edit', namespace],
    ['viewer', 'view', namespace],
    ['stranger', 'admin', 'other'],
  ] as const)
    await client.create(RoleBinding, {
      metadata: { namespace: place, name: user },
      subjects: [{ kind: 'User', name: user }],
      roleRef: { kind: 'ClusterRole', name: role },
    });
  await client.create(Node, {
    metadata: { name: 'n1' },
    status: { allocatable: { pods: '9', cpu: '1', memory: '1Gi' } },
  });
  await client.create(Task, {
    metadata: { namespace, name: 'bound' },
    spec: { ...specWith('shop:1'), nodeName: 'n1' },
  });
});
afterAll(() => cluster.stop());

it("a missing tag of the namespace's own image is pinned to nothing, and that of a copy is not pinned", async () => {
  const spec = specWith('docker.io/library/shop:1', 'shop:9', 'postgres:9', 'busybox');
  expect(pinsOf(await cluster.client.create(Task, { metadata: { namespace, name: 'tags' }, spec }))).toEqual([
    ['docker.io/library/shop:1', digestOf('1')],
    ['shop:9', undefined],
  ]);
});

it('a Pod keeps its digest when the tag moves, until its image is changed', async () => {
  const { client } = cluster;
  const pods = `/api/v1/namespaces/${namespace}/pods`;
  const patch = (path: string, body: object) =>
    client.raw(path, { method: 'PATCH', contentType: 'application/strategic-merge-patch+json', body });
  await client.raw(pods, {
    method: 'POST',
    body: { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'pod' }, spec: specWith('moving:1') },
  });
  const image = await client.get(StoredImage, { namespace, name: 'moving' });
  await client.update(StoredImage, { ...image, versions: [version('2', '1'), version('3', '3')] });
  expect(pinsOf(await patch(`${pods}/pod`, { metadata: { annotations: null } }))).toEqual([
    ['moving:1', digestOf('1')],
  ]);
  expect(pinsOf(await patch(`${pods}/pod`, { spec: specWith('moving:3') }))).toEqual([
    ['moving:3', digestOf('3')],
  ]);
});

it('a task of another namespace gets no pin, even if it is a copy of a pinned task', async () => {
  const { client } = cluster;
  const { annotations } = (await client.get(Task, { namespace, name: 'bound' })).metadata;
  expect(annotations).toHaveProperty([imagePinsAnnotation]);
  const task = await client.create(Task, {
    metadata: { namespace: 'other', name: 'copy', annotations },
    spec: specWith('shop:1'),
  });
  expect(pinsOf(task)).toEqual([]);
  expect(pinsOf(await client.update(Task, { ...task, metadata: { ...task.metadata, annotations } }))).toEqual(
    [],
  );
});

it.each([
  ['editor', 'GET', 'default/shop/tags/list', 'allowed'],
  ['viewer', 'GET', 'default/shop/tags/list', 'Forbidden'],
  ['stranger', 'GET', 'default/shop/tags/list', 'Forbidden'],
  ['stranger', 'GET', `default/shop/blobs/${digestOf('1')}`, 'Forbidden'],
  ['stranger', 'PUT', 'default/shop/manifests/1', 'Forbidden'],
  ['stranger', 'DELETE', 'default/shop/manifests/1', 'Forbidden'],
  ['stranger', 'GET', 'other/../default/shop/tags/list', 'BadRequest'],
  ['editor', 'DELETE', 'default/_garbage', 'allowed'],
  ['editor', 'GET', 'default/_garbage', 'MethodNotAllowed'],
  ['viewer', 'DELETE', 'default/_garbage', 'Forbidden'],
  ['stranger', 'DELETE', 'default/_garbage', 'Forbidden'],
  ['system:node:n1', 'DELETE', 'default/_garbage', 'Forbidden'],
  ['stranger', 'GET', '_catalog', 'NotFound'],
  ['system:node:n1', 'GET', 'default/shop/tags/list', 'allowed'],
  ['system:node:n1', 'GET', 'default/postgres/tags/list', 'Forbidden'],
  ['system:node:n1', 'POST', 'default/shop/blobs/uploads/', 'Forbidden'],
  ['system:node:n2', 'GET', 'default/shop/tags/list', 'Forbidden'],
  ['editor', 'POST', 'default/registry.example/shop/blobs/uploads/', 'Forbidden'],
  ['editor', 'PUT', 'default/registry__5000/shop/manifests/1', 'Forbidden'],
  ['editor', 'PUT', 'default/library/shop/manifests/1', 'BadRequest'],
  ['editor', 'POST', 'shop/blobs/uploads/', 'BadRequest'],
])('%s: %s /v2/%s is %s', async (name, method, path, expected) => {
  const groups = ['system:authenticated', ...(name.startsWith('system:') ? ['system:nodes'] : [])];
  const request = cluster.clientAs({ name, groups }).raw(`/v2/${path}`, { method });
  expect(
    await request.then(
      () => 'allowed',
      ({ reason }: ApiError) => reason,
    ),
  ).toBe(expected);
});

it('an anonymous client is asked to log in, even at the root', async () => {
  await expect(cluster.clientAs(anonymousUser).raw('/v2/')).rejects.toMatchObject({ reason: 'Unauthorized' });
});

it('a node can read an image only while a task that is bound to it needs the image', async () => {
  const { client } = cluster;
  const metadata = { namespace, name: 'brief' };
  await client.create(StoredImage, { metadata, repository: 'brief', versions: [version('4', '1')] });
  const annotations = { mentioned: 'n2' };
  await client.create(Task, {
    metadata: { ...metadata, annotations },
    spec: { ...specWith('brief:1'), nodeName: 'n1' },
  });
  const read = (node: string) =>
    cluster
      .clientAs({ name: `system:node:${node}`, groups: ['system:nodes', 'system:authenticated'] })
      .raw('/v2/default/brief/tags/list');
  await read('n1');
  await expect(read('n2')).rejects.toMatchObject({ reason: 'Forbidden' });
  const body = { status: { phase: 'Succeeded' } };
  await client.patch(Task, metadata, { type: 'merge', body }, { subresource: 'status' });
  await expect(read('n1')).rejects.toMatchObject({ reason: 'Forbidden' });
});

it("a prune keeps a version in a job's history, and one that is tagged while it runs", async () => {
  const { client } = cluster;
  const metadata = { namespace, name: 'pruned' };
  const untagged = (digit: string) => ({ ...version(digit, ''), tags: [] });
  await client.create(StoredImage, { metadata, repository: 'pruned', versions: [...'5678'].map(untagged) });
  const specOf = (digit: string) => ({
    type: 'Service' as const,
    template: { spec: specWith(`pruned@${digestOf(digit)}`) },
  });
  await client.create(Job, { metadata, spec: specOf('5') });
  await client.patch(Job, metadata, { type: 'merge', body: { spec: specOf('6') } });
  const editor = cluster.clientAs({ name: 'editor', groups: ['system:authenticated'] });
  const raw: Client['raw'] = async (path, options) => {
    const versions = [...[...'568'].map(untagged), version('7', 'new')];
    if (path.includes(digestOf('7')))
      await client.patch(StoredImage, metadata, { type: 'merge', body: { versions } });
    return editor.raw(path, options);
  };
  const racing = new Proxy(editor, {
    get: (target, name: keyof Client) => (name === 'raw' ? raw : target[name]?.bind(target)),
  });
  const { signal } = new AbortController();
  expect(await pruneStoredImages({ client: racing, namespace, signal })).toEqual([`pruned@${digestOf('8')}`]);
  expect((await client.get(StoredImage, metadata)).versions).toHaveLength(3);
});

// The image has the index `a`, which lists the platforms `b`, without a tag, and `c`, with the tag `arm`.
it.each([
  ['an image whose platform is in use is refused', 'b', 'app:1', false, 'abc'],
  ['an image that is in use is refused', 'a', 'app:1', false, 'abc'],
  [
    'a platform of an image that is in use is refused',
    'a',
    `app@${digestOf('b').slice(0, 19)}`,
    false,
    'abc',
  ],
  ['an image that is in use succeeds with force', 'b', 'app:1', true, 'c'],
  ['an image succeeds if the platform in use has its own tag', 'c', 'app:1', false, 'c'],
  ["a platform's tag succeeds, because the version stays", 'c', 'app:arm', false, 'abc'],
])('the deletion of %s', async (fact, used, image, force, remaining) => {
  const { client } = cluster;
  const created = await client.create(Namespace, { metadata: { generateName: 'platforms-' } } as never);
  const metadata = { namespace: created.metadata.name, name: 'app' };
  const index = { ...version('a', '1'), manifests: [digestOf('b'), digestOf('c')] };
  const versions = [index, { ...version('b', ''), tags: [] }, version('c', 'arm')];
  await client.create(StoredImage, { metadata, repository: 'app', versions });
  await client.create(Task, { metadata, spec: specWith(`app@${digestOf(used)}`) });
  const request = { client, namespace: metadata.namespace, signal: new AbortController().signal };
  const refusal = await deleteStoredImage(request, image, { force }).catch(
    ({ message }: ApiError) => message,
  );
  expect(refusal).toEqual(fact.endsWith('refused') ? expect.stringContaining('task/app uses') : undefined);
  const stored = await client.get(StoredImage, metadata);
  expect(stored.versions.map(({ digest }) => digest.at(-1)).join('')).toBe(remaining);
});

it('an abbreviated digest deletes nothing unless it matches exactly one version', async () => {
  const { client } = cluster;
  const metadata = { namespace, name: 'similar' };
  const versions = [version('d', '1'), { ...version('d', '2'), digest: `${digestOf('d').slice(0, -1)}e` }];
  await client.create(StoredImage, { metadata, repository: 'similar', versions });
  const request = { client, namespace, signal: new AbortController().signal };
  for (const [digit, count] of [
    ['d', 2],
    ['f', 0],
  ] as const)
    await expect(
      deleteStoredImage(request, `similar@${digestOf(digit).slice(0, 19)}`, { force: true }),
    ).rejects.toThrow(`matches ${count} stored images`);
  expect((await client.get(StoredImage, metadata)).versions).toHaveLength(2);
});

it('a prune keeps no version for a finished task, or for the history of a job that has an owner', async () => {
  const { client } = cluster;
  const metadata = { namespace: 'other', name: 'done' };
  const versions = [...'234'].map((digit) => ({ ...version(digit, ''), tags: [] }));
  await client.create(StoredImage, { metadata, repository: 'done', versions });
  const task = await client.create(Task, { metadata, spec: specWith(`done@${digestOf('2')}`) });
  await client.updateStatus(Task, { ...task, status: { ...task.status, phase: 'Failed' } });
  const specOf = (digit: string) => ({
    type: 'Service' as const,
    template: { spec: specWith(`done@${digestOf(digit)}`) },
  });
  const ownerReferences = [
    { apiVersion: 'example.com/v1', kind: 'App', name: 'app', uid: 'u', controller: true },
  ];
  await client.create(Job, { metadata: { ...metadata, ownerReferences }, spec: specOf('3') });
  await client.patch(Job, metadata, { type: 'merge', body: { spec: specOf('4') } });
  await pruneStoredImages({ client, namespace: 'other', signal: new AbortController().signal });
  expect((await client.get(StoredImage, metadata)).versions).toMatchObject([{ digest: digestOf('4') }]);
});
