// @module-tag ci
/**
 * Tests restoring the store from a backup while the controllers run, so that their caches reflect a history
 * that no longer exists.
 */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ownerReference } from '../../api/meta/object-meta.ts';
import { type BackedUpStore, backedUpStores } from '../kit/backed-up-stores.ts';
import { patience } from '../kit/eventually.ts';
import { ControlPlane } from './control-plane.ts';

const namespace = 'default';

describe.each(backedUpStores)('after a restore of %s', (_name, make) => {
  let store: BackedUpStore;
  let plane: ControlPlane;

  beforeEach(async () => {
    store = await make();
    plane = await ControlPlane.start(await store.open());
    plane.startControllers();
  });

  afterEach(async () => {
    await plane.stop();
    await store.remove();
  });

  async function createFamily(name: string): Promise<void> {
    const owner = await plane.client.create(ConfigMap, { metadata: { namespace, name } });
    const ownerReferences = [ownerReference(owner)];
    await plane.client.create(ConfigMap, { metadata: { namespace, name: `${name}-child`, ownerReferences } });
  }

  async function expectConfigMaps(...names: string[]): Promise<void> {
    await vi.waitFor(async () => {
      const { items } = await plane.client.list(ConfigMap, { namespace });
      expect(items.map(({ metadata }) => metadata.name).sort()).toEqual(names);
    }, patience);
  }

  const restartAfter = (act: () => Promise<void>): Promise<void> =>
    plane.restartServer(async () => {
      await act();
      return store.open();
    });

  test('objects that were deleted after the backup are restored and not garbage collected', async () => {
    await createFamily('web');
    await restartAfter(() => store.save());
    await plane.client.delete(ConfigMap, { namespace, name: 'web' });
    await expectConfigMaps();
    await restartAfter(() => store.restore());
    await createFamily('later');
    await expectConfigMaps('later', 'later-child', 'web', 'web-child');
    // Once this dependent is collected, the garbage collector has caught up with all objects.
    await plane.client.delete(ConfigMap, { namespace, name: 'later' });
    await expectConfigMaps('web', 'web-child');
  });
});
