/**
 * Tests ControllerRevisions for any workload with a template. The owner here is a Deployment, which has no
 * ControllerRevisions of its own.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ControllerRevision, Deployment } from '../../../../api/kinds/resources.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { revisionLabel } from '../../../../controllers/workloads/kubernetes/job-of.ts';
import {
  dropOldRevisions,
  newestRevision,
  templateOf,
} from '../../../../controllers/workloads/kubernetes/revisions.ts';

const namespace = 'default';
const key = { namespace, name: 'web' };
let cluster: TestCluster;

beforeEach(async () => {
  cluster = await testCluster();
});
afterEach(() => cluster.stop());

const templateWith = (image: string) => ({
  metadata: { labels: { app: 'web' } },
  spec: { containers: [{ name: 'main', image }] },
});
const create = (): Promise<Deployment> =>
  cluster.client.create(Deployment, {
    metadata: { ...key, annotations: { 'kubernetes.io/change-cause': 'first' } },
    spec: {
      selector: { matchLabels: { app: 'web' } },
      template: templateWith('v1'),
      revisionHistoryLimit: 1,
    },
  } as never);
const setImage = (image: string): Promise<Deployment> =>
  cluster.client.patch(Deployment, key, {
    type: 'merge',
    body: { spec: { template: templateWith(image) } },
  });
const all = async (): Promise<ControllerRevision[]> =>
  (await cluster.client.list(ControllerRevision, { namespace })).items;

/** Calls `newestRevision` repeatedly, as a controller would, until it has nothing more to write. */
async function syncRevisions(): Promise<ControllerRevision> {
  for (let turn = 0; turn < 5; turn++) {
    const owner = await cluster.client.get(Deployment, key);
    const revisions = await all();
    const numbering = { resource: Deployment, revisions, hashLabel: revisionLabel };
    const newest = await newestRevision(owner, numbering, cluster.client);
    if (newest) return newest;
  }
  throw new Error('it goes on writing');
}

const imagesByNumber = async (): Promise<[number, string | undefined][]> =>
  (await all())
    .map((each): [number, string | undefined] => [each.revision, templateOf(each).spec.containers[0]?.image])
    .sort(([left], [right]) => left - right);

test('each template has a revision, and a rollback makes that revision the newest', async () => {
  await create();
  const first = await syncRevisions();
  const hash = first.metadata.labels?.[revisionLabel];
  expect(first.metadata.name).toBe(`web-${hash}`);
  expect(first.metadata.labels).toMatchObject({ app: 'web' });
  expect(first.metadata.annotations).toEqual({ 'kubernetes.io/change-cause': 'first' });
  await setImage('v2');
  await syncRevisions();
  await setImage('v1');
  expect((await syncRevisions()).metadata.uid).toBe(first.metadata.uid);
  expect(await imagesByNumber()).toEqual([
    [2, 'v2'],
    [3, 'v1'],
  ]);
});

test("a revision's data is the patch that restores its template", async () => {
  await create();
  const { data } = await syncRevisions();
  await setImage('v2');
  await cluster.client.patch(Deployment, key, { type: 'strategic', body: data ?? {} });
  const { spec } = await cluster.client.get(Deployment, key);
  expect(spec.template.spec.containers[0]?.image).toBe('v1');
});

test('a name collision increments collisionCount without skipping a revision number', async () => {
  const owner = await create();
  const { metadata, data } = await syncRevisions();
  await cluster.client.delete(ControllerRevision, metadata);
  const stranger = { ...owner, apiVersion: 'v1', kind: 'ConfigMap', name: 'x', uid: 'x', controller: true };
  const { apiVersion, kind, name, uid, controller } = stranger;
  const ownerReferences = [{ apiVersion, kind, name, uid, controller }];
  await cluster.client.create(ControllerRevision, {
    metadata: { name: metadata.name, namespace, ownerReferences },
    data: data ?? {},
    revision: 1,
  });
  const revisions = async () => (await all()).filter((each) => each.metadata.name !== metadata.name);
  const turn = async () =>
    newestRevision(
      await cluster.client.get(Deployment, key),
      { resource: Deployment, revisions: await revisions(), hashLabel: revisionLabel },
      cluster.client,
    );
  await turn();
  expect((await cluster.client.get(Deployment, key)).status).toMatchObject({ collisionCount: 1 });
  await turn();
  expect((await turn())?.revision).toBe(1);
});

test('the oldest revisions beyond the limit are deleted', async () => {
  const owner = await create();
  for (const image of ['v1', 'v2', 'v3', 'v4']) {
    await setImage(image);
    await syncRevisions();
  }
  const newest = await syncRevisions();
  const unused = (await all()).filter(({ metadata }) => metadata.uid !== newest.metadata.uid);
  await dropOldRevisions(owner, unused, cluster.client);
  expect(await imagesByNumber()).toEqual([
    [3, 'v3'],
    [4, 'v4'],
  ]);
});
