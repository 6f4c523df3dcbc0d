import { expect, it, vi } from 'vitest';
import { PersistentVolume } from '../../../api/kinds/resources.ts';
import { localVolumeFinalizer } from '../../../api/kinds/storage/volume-names.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { ClaimDirectories } from '../../../nodeagent/volumes/claim-directories.ts';
import { LocalVolumes } from '../../../nodeagent/volumes/local-volumes.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { patience } from '../../kit/eventually.ts';

it("a failure to remove one deleted volume's finalizer does not block the others", async () => {
  const { client } = new FakeCluster(systemClock);
  const metadata = { finalizers: [localVolumeFinalizer], deletionTimestamp: '2030-01-01T00:00:00Z' };
  const spec = { nodeName: 'n1', persistentVolumeReclaimPolicy: 'Retain', local: { path: '/x' } };
  for (const name of ['first', 'second'])
    await client.create(PersistentVolume, { metadata: { ...metadata, name }, spec } as never);
  const patch: Client['patch'] = (resource, key, change, ...rest) =>
    key.name === 'first'
      ? Promise.reject(new ApiError('InternalError', 'not this one'))
      : client.patch(resource, key, change, ...rest);
  const volumes = new LocalVolumes({
    client: { ...client, patch },
    node: 'n1',
    claims: new ClaimDirectories({ rootDirectory: '/nowhere', node: 'n1', client, clock: systemClock }),
    events: { record: () => {} },
    records: () => [],
    evict: () => {},
    logger: silentLogger,
  });
  volumes.start();
  try {
    const finalizers = async (name: string) =>
      (await client.get(PersistentVolume, { name })).metadata.finalizers;
    await vi.waitFor(async () => expect(await finalizers('second')).toEqual([]), patience);
    expect(await finalizers('first')).toEqual([localVolumeFinalizer]);
  } finally {
    await volumes.stop();
  }
});
