import { expect, onTestFinished, test } from 'vitest';
import { ConfigMap } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { listAllPages, listPages } from '../../client/list-pages.ts';
import { testCluster } from '../../cluster/testing/test-cluster.ts';

const namespace = 'default';
const selection = { namespace, labelSelector: 'paged' };

/** Creates ConfigMaps of `bytes` each, and returns the resourceVersion of the last. */
async function clusterWith(
  count: number,
  bytes: number,
): Promise<{ client: Client; version?: string | undefined }> {
  const cluster = await testCluster();
  onTestFinished(() => cluster.stop());
  let version: string | undefined;
  for (let index = 0; index < count; index++) {
    const metadata = { namespace, name: `map-${index}`, labels: { paged: 'yes' } };
    const created = await cluster.client.create(ConfigMap, { metadata, data: { text: 'x'.repeat(bytes) } });
    version = created.metadata.resourceVersion;
  }
  return { client: cluster.client, version };
}

test('a page that ends before its limit is not the last', async () => {
  const { client } = await clusterWith(12, 1_000_000);
  const sizes: number[] = [];
  for await (const { items } of listPages(client, ConfigMap, { ...selection, firstLimit: 1 }))
    sizes.push(items.length);
  expect(sizes).toEqual([1, 9, 2]);
});

test('all pages of a past version come from that version', async () => {
  const { client, version } = await clusterWith(3, 1);
  await client.delete(ConfigMap, { namespace, name: 'map-2' });
  const { items, metadata } = await listAllPages(client, ConfigMap, {
    ...selection,
    limit: 1,
    resourceVersion: version,
    resourceVersionMatch: 'Exact',
  });
  expect(items.map((item) => item.metadata.name)).toEqual(['map-0', 'map-1', 'map-2']);
  expect(metadata).toEqual({ resourceVersion: version });
});
