/** The retention rule, on the virtual clock. namespace-space.test.ts covers the space that it frees. */
import { brotliCompressSync, gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { applicationAnnotation } from '../../../../api/kinds/applications/application-names.ts';
import { commitImagesAnnotation } from '../../../../api/kinds/images/image-retention.ts';
import type { ImageVersion } from '../../../../api/kinds/images/stored-image.ts';
import { Application, Job, Namespace, Secret, StoredImage } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { sha256Hex } from '../../../../lib/sha256.ts';
import { eventually } from '../../../kit/eventually.ts';

const hourMs = 3_600_000;
const digestOf = (index: number): string => `sha256:${sha256Hex(`${index}`)}`;
const commitOf = (index: number): string => sha256Hex(`commit ${index}`).slice(0, 12);
const upTo = (count: number): number[] => [...Array(count).keys()];

let cluster: TestCluster;

/** Stores `count` versions of `shop`, of which version 0 is the newest. Each version's size is its index. */
async function store(
  namespace: string,
  { count, mirror = false }: { count: number; mirror?: boolean },
  fields: (index: number) => Partial<ImageVersion> = () => ({}),
): Promise<void> {
  const { client, clock } = cluster;
  await client.create(Namespace, { metadata: { name: namespace } });
  const pushTime = timestamp(clock.now());
  const versions = upTo(count).map((index) => ({
    digest: digestOf(index),
    sizeBytes: index,
    pushTime,
    ...fields(index),
  }));
  await client.create(StoredImage, {
    metadata: { namespace, name: 'shop' },
    repository: 'shop',
    versions,
    mirror,
  });
}

async function release(namespace: string, ...indexes: number[]): Promise<void> {
  const application = await cluster.client.create(Application, {
    metadata: { namespace, name: 'shop' },
    spec: {},
  });
  const releases = indexes.map((index, at) => ({
    number: at + 1,
    time: timestamp(cluster.clock.now()),
    phase: 'Superseded' as const,
    images: [`shop@${digestOf(index)}`],
  }));
  await cluster.client.updateStatus(Application, { ...application, status: { releases } });
}

const job = (namespace: string, name: string, image: string) => ({
  metadata: { namespace, name },
  spec: { type: 'Service' as const, template: { spec: { containers: [{ name: 'main', image }] } } },
});

function publish(namespace: string) {
  const { metadata, spec } = job(namespace, 'ci', 'busybox');
  const annotations = { [commitImagesAnnotation]: 'shop' };
  return cluster.client.create(Job, { metadata: { ...metadata, annotations }, spec });
}

const record = (namespace: string, type: string, data: Record<string, string>) =>
  cluster.client.create(Secret, { metadata: { namespace, name: type.replace('/', '-') }, type, data });

async function remaining(namespace: string): Promise<number[]> {
  const { versions } = await cluster.client.get(StoredImage, { namespace, name: 'shop' });
  return versions.map(({ sizeBytes }) => sizeBytes);
}

beforeAll(async () => {
  cluster = await testCluster();
  const { client, clock } = cluster;

  await store('built', { count: 22 }, (index) => ({
    ...(index === 15 && { tags: ['v1'] }),
    ...(index === 16 && { pushTime: timestamp(clock.now() + 2 * hourMs) }),
    ...(index === 18 && { manifests: [digestOf(19)] }),
    ...(index === 20 && { manifests: [digestOf(21)] }),
  }));
  await release('built', 0, 11);
  const web = await client.create(Job, job('built', 'web', `shop@${digestOf(12)}`));
  await client.update(Job, {
    ...web,
    spec: { ...web.spec, ...job('built', 'web', `shop@${digestOf(13)}`).spec } as Job['spec'],
  });
  const { metadata, spec } = job('built', 'member', `shop@${digestOf(14)}`);
  const annotations = { [applicationAnnotation]: 'built/shop' };
  await client.create(Job, { metadata: { ...metadata, annotations }, spec });
  await client.delete(Job, metadata);
  await client.create(Job, job('built', 'platform', `shop@${digestOf(19)}`));

  await store('pushed', { count: 60 }, (index) => ({ tags: index < 55 ? [commitOf(index)] : [] }));
  await store('copied', { count: 20, mirror: true });
  await release('copied', 0);

  await store('unreadable', { count: 20 });
  await release('unreadable', 0);
  await record('unreadable', 'helm.sh/release.v1', {
    release: btoa(gzipSync(Buffer.alloc(33 * 2 ** 20)).toString('base64')),
  });

  await store('ci', { count: 58 }, (index) => ({ tags: [commitOf(index), ...(index === 51 ? ['v1'] : [])] }));
  await publish('ci');
  await client.create(Job, job('ci', 'web', `shop:${commitOf(52)}`));
  await record('ci', 'gantry.dev/release', {
    objects: brotliCompressSync(JSON.stringify([job('ci', 'old', `shop:${commitOf(53)}`)])).toString(
      'base64',
    ),
  });
  await record('ci', 'helm.sh/release.v1', {
    release: btoa(gzipSync(JSON.stringify({ manifest: `image: shop:${commitOf(54)}\n` })).toString('base64')),
  });
  await client.create(Job, job('ci', 'deleted', `shop:${commitOf(55)}`));
  await client.delete(Job, { namespace: 'ci', name: 'deleted' });
  await client.create(Job, job('pushed', 'stranger', `shop:${commitOf(56)}`));

  // The loop reaches this namespace last.
  await store('zz', { count: 11 });
  await release('zz', 0);
  await clock.advance(hourMs + 1000);
  await eventually('the rule has run', async () => (await remaining('zz')).length === 10);
}, 60_000);
afterAll(() => cluster.stop());

it("an application's old builds expire, unless they are tagged, new, or named by a release, a job or the history of one outside applications", async () => {
  expect(await remaining('built')).toEqual([...upTo(10), 11, 12, 13, 15, 16, 18, 19]);
});

it("the CI template's old commits expire, unless they have another tag, or a job or a rollback needs them", async () => {
  expect(await remaining('ci')).toEqual([...upTo(50), 51, 52, 53, 54, 55]);
});

it('images that users have pushed or copied never expire', async () => {
  expect([await remaining('pushed'), await remaining('copied')]).toEqual([upTo(60), upTo(20)]);
});

it('a namespace keeps its images if a release is too large to read, and delays no other namespace', async () => {
  expect(await remaining('unreadable')).toEqual(upTo(20));
});
