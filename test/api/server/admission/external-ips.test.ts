/** Authorization for the `externalIPs` of a Service. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ClusterRole, Namespace, RoleBinding, Service } from '../../../../api/kinds/resources.ts';
import {
  externalAddresses,
  externalAddressesCondition,
} from '../../../../api/kinds/services/external-addresses.ts';
import type { Client } from '../../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';

let cluster: TestCluster;
let dev: Client;

beforeAll(async () => {
  cluster = await testCluster();
  dev = cluster.clientAs({ name: 'dev', groups: ['system:authenticated'] });
  await cluster.client.create(Namespace, { metadata: { name: 'team' } });
  await cluster.client.create(ClusterRole, {
    metadata: { name: 'front-door' },
    rules: [
      {
        apiGroups: [''],
        resources: ['services/externalips'],
        resourceNames: ['192.0.2.10'],
        verbs: ['use'],
      },
    ],
  });
  for (const name of ['edit', 'front-door'])
    await cluster.client.create(RoleBinding, {
      metadata: { namespace: 'team', name },
      subjects: [{ kind: 'User', name: 'dev' }],
      roleRef: { kind: 'ClusterRole', name },
    });
  await cluster.clock.advance(10);
});
afterAll(() => cluster.stop());

const withAddresses = (name: string, externalIPs: string[], port = 80) => ({
  metadata: { namespace: 'team', name },
  spec: { selector: { app: name }, ports: [{ port }], externalIPs },
});

test('a user can set only the external IPs that a role allows, and the error names the permission', async () => {
  await expect(dev.create(Service, withAddresses('web', ['192.0.2.10', '192.0.2.11']))).rejects.toThrow(
    /services "web" is forbidden: .*user "dev" may not use 192\.0\.2\.11.*verb "use" on services\/externalips/,
  );
  const web = await dev.create(Service, withAddresses('web', ['192.0.2.10']));
  expect(externalAddresses(web)).toEqual(['192.0.2.10']);
  const more = { ...web, spec: { ...web.spec, externalIPs: ['192.0.2.10', '192.0.2.11'] } };
  await expect(dev.update(Service, more)).rejects.toMatchObject({ reason: 'Forbidden' });
  // An address that an authorized user added stays when another user updates the Service.
  const whole = await cluster.client.update(Service, more);
  const scaled = await dev.update(Service, { ...whole, metadata: { ...whole.metadata, labels: { a: 'b' } } });
  expect(externalAddresses(scaled)).toEqual(['192.0.2.10', '192.0.2.11']);
  const { externalIPs: _gone, ...spec } = scaled.spec;
  expect((await dev.update(Service, { ...scaled, spec })).status.conditions).toBeUndefined();
  await dev.delete(Service, { namespace: 'team', name: 'web' });
});

test('Services can share an external IP, but not a port on it', async () => {
  const { client } = cluster;
  await client.create(Service, withAddresses('first', ['192.0.2.20']));
  await client.create(Service, withAddresses('second', ['192.0.2.20'], 443));
  const third = withAddresses('third', ['192.0.2.21', '192.0.2.20']);
  await expect(client.create(Service, third)).rejects.toMatchObject({
    reason: 'Invalid',
    details: { causes: [{ field: 'spec.externalIPs[1]', message: expect.stringContaining('192.0.2.20') }] },
  });
  const sixth = withAddresses('sixth', ['2001:db8::20']);
  await client.create(Service, sixth);
  for (const address of ['2001:DB8:0::20', '127.0.0.1', '::1', 'fe80::1', 'fe80::1%eth0', 'door.example'])
    await expect(client.create(Service, withAddresses('fourth', [address]))).rejects.toMatchObject({
      details: { causes: [{ field: 'spec.externalIPs[0]' }] },
    });
});

test('external IPs that an older version stored unchecked are not routed until an authorized user writes the Service', async () => {
  const { client } = cluster;
  const kept = await client.create(Service, withAddresses('kept', ['192.0.2.30']));
  const status = {
    conditions: kept.status.conditions?.filter(({ type }) => type !== externalAddressesCondition),
  };
  const before = await client.updateStatus(Service, { ...kept, status });
  const labelled = { ...before, metadata: { ...before.metadata, labels: { a: 'b' } } };
  const written = await dev.update(Service, labelled);
  expect(externalAddresses(written)).toEqual([]);
  expect(externalAddresses(await client.update(Service, written))).toEqual(['192.0.2.30']);
});
