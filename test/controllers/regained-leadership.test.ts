/** Tests controllers that regain leadership, for example after a late lease renewal. */
import { expect, test } from 'vitest';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ownerReference } from '../../api/meta/object-meta.ts';
import { SharedInformers } from '../../client/shared-informers.ts';
import { FaultyClient } from '../../client/testing/index.ts';
import { silentLogger } from '../../lib/logger.ts';
import { eventually } from '../kit/eventually.ts';
import { ControlPlane } from './control-plane.ts';

const namespace = 'default';

test("a new leadership term reuses the previous term's caches and sees the changes made in between", async () => {
  const plane = await ControlPlane.start();
  const reading = new FaultyClient(plane.client);
  const shared = new SharedInformers({ client: reading.client, logger: silentLogger });
  const isGone = (name: string) =>
    eventually(`${name} is collected`, async () => {
      const { items } = await plane.client.list(ConfigMap, { namespace });
      return !items.some(({ metadata }) => metadata.name === name);
    });
  const createFamily = async (name: string): Promise<void> => {
    const owner = await plane.client.create(ConfigMap, { metadata: { namespace, name } });
    const metadata = { namespace, name: `${name}-child`, ownerReferences: [ownerReference(owner)] };
    await plane.client.create(ConfigMap, { metadata });
  };

  await createFamily('first');
  plane.startControllers(undefined, { shared });
  await plane.client.delete(ConfigMap, { namespace, name: 'first' });
  await isGone('first-child');
  await plane.stopControllers();
  await createFamily('second');
  await plane.client.delete(ConfigMap, { namespace, name: 'second' });
  plane.startControllers(undefined, { shared });
  await isGone('second-child');
  const lists = reading.calls.filter(
    ({ verb, resource }) => verb === 'list' && resource?.kind === 'ConfigMap',
  );
  expect(lists).toHaveLength(1);
  await plane.stopControllers();
  await shared.stop();
  await plane.stop();
});
