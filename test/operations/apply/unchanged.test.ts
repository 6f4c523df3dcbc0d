/** Tests what `apply` reports for an object that its controller updates concurrently. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Job } from '../../../api/kinds/resources.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { applyTogether } from '../../../operations/apply/apply-objects.ts';
import type { DesiredObject } from '../../../operations/apply/manifest-objects.ts';

const key = { namespace: 'default', name: 'web' };
let cluster: TestCluster;
beforeEach(async () => {
  cluster = await testCluster();
});
afterEach(() => cluster.stop());

async function applied(cpu: string): Promise<string | undefined> {
  const containers = [{ name: 'main', command: ['serve'], resources: { limits: { cpu } } }];
  const spec = { type: 'Service', template: { spec: { containers } } };
  const object = { apiVersion: Job.apiVersion, kind: Job.kind, metadata: key, spec };
  const wanted = { resource: Job, object } as unknown as DesiredObject;
  return (await applyTogether(cluster.client, [wanted], { parameters: {}, clientDryRun: false }))[0]?.verb;
}

it('apply does not count a status update between its read and its patch as a change', async () => {
  const { client } = cluster;
  expect(await applied('1')).toBe('created');
  const patch = client.patch.bind(client);
  let running = 0;
  vi.spyOn(client, 'patch').mockImplementation(async (...asked) => {
    const body = { status: { running: ++running } };
    await patch(Job, key, { type: 'merge', body }, { subresource: 'status' });
    return patch(...asked);
  });
  expect([await applied('1'), await applied('2')]).toEqual(['unchanged', 'configured']);
  expect(running).toBe(2);
});
