/** Tests when the CA for workloads is replaced, and which CAs its published bundle trusts. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ConfigMap, Secret } from '../../../../api/kinds/resources.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { ensureCa } from '../../../../controllers/access/certificate-signer/workload-ca.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

const record = { namespace: 'kube-public', name: 'test-ca' };
const secret = { namespace: 'kube-system', name: record.name };

let cluster: TestCluster;
beforeEach(async () => {
  cluster = await testCluster();
});
afterEach(() => cluster.stop());

async function caOnDay(day: number): Promise<string> {
  const clock = new VirtualClock(Date.parse('2030-01-01T00:00:00Z') + day * 86_400_000);
  return (await ensureCa({ record, title: 'Test' }, { client: cluster.client, clock })).certificate;
}

const bundle = async () => (await cluster.client.get(ConfigMap, record)).data?.['ca.crt'];

test('a CA is replaced shortly before it expires, and the bundle drops only expired CAs', async () => {
  const first = await caOnDay(0);
  expect(await caOnDay(3600)).toBe(first);
  const second = await caOnDay(3640);
  expect(await bundle()).toBe(second + first);
  const third = await caOnDay(2 * 3640);
  expect(await bundle()).toBe(third + second);
});

test('a Secret that has the name of the CA but holds something else is not overwritten', async () => {
  const { data } = await cluster.client.create(Secret, { metadata: secret, data: { own: btoa('data') } });
  await expect(caOnDay(0)).rejects.toThrow('is reserved for a cluster CA');
  expect((await cluster.client.get(Secret, secret)).data).toEqual(data);
});
