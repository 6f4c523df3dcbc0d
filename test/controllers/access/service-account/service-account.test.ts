/** Tests the default ServiceAccount over the lifetime of a namespace, against the real API server. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Namespace, ServiceAccount } from '../../../../api/kinds/resources.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const account = { namespace: 'fresh', name: 'default' };

let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  plane.startControllers();
  await plane.client.create(Namespace, { metadata: { name: 'fresh' } } as never);
});

afterEach(() => plane.stop());

const uidOf = async (): Promise<string> =>
  vi.waitFor(async () => (await plane.client.get(ServiceAccount, account)).metadata.uid ?? '', patience);

test('both new and existing namespaces get a default ServiceAccount', async () => {
  await uidOf();
  await vi.waitFor(
    () => plane.client.get(ServiceAccount, { namespace: 'kube-system', name: 'default' }),
    patience,
  );
});

test('a deleted default ServiceAccount is recreated with a new UID', async () => {
  const uid = await uidOf();
  await plane.client.delete(ServiceAccount, account);
  await vi.waitFor(async () => expect(await uidOf()).not.toBe(uid), patience);
});

test('the default ServiceAccount does not block the deletion of its namespace', async () => {
  await uidOf();
  await plane.client.delete(Namespace, { name: 'fresh' });
  await vi.waitFor(
    () =>
      expect(plane.client.get(Namespace, { name: 'fresh' })).rejects.toMatchObject({ reason: 'NotFound' }),
    patience,
  );
});
