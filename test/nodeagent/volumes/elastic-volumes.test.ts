import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { cacheClaimName, imageRegistry } from '../../../api/kinds/images/registry-names.ts';
import type { PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import { isElastic } from '../../../api/kinds/storage/elastic-volume.ts';
import { localVolume } from '../../../api/kinds/storage/local-volume.ts';
import { autoGrowAnnotation, usedBytesAnnotation } from '../../../api/kinds/storage/volume-size.ts';
import type { ObjectMeta } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { ClaimDirectories } from '../../../nodeagent/volumes/claim-directories.ts';
import { ElasticVolumes } from '../../../nodeagent/volumes/elastic-volumes.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';

const cache = { namespace: 'team', name: cacheClaimName };

/** Returns a volume of 1Gi that reports 2Gi of files, and that one task uses. */
function overfull(key: ObjectMeta, { isDiskFull = false, parameters = {} } = {}) {
  const rootDirectory = mkdtempSync(join(tmpdir(), 'gantry-elastic-'));
  onTestFinished(() => rmSync(rootDirectory, { recursive: true }));
  const [clock, node] = [new VirtualClock(), 'n1'];
  const claims = new ClaimDirectories({ rootDirectory, node, clock, client: {} as Client });
  const claim = {
    metadata: { uid: 'u', annotations: { [autoGrowAnnotation]: '9Gi' }, ...key },
    spec: { resources: { requests: { storage: '1Gi' } } },
  } as unknown as PersistentVolumeClaim;
  const volume = localVolume(
    claim,
    { reclaimPolicy: 'Delete', parameters },
    { node, directory: claims.directory },
  );
  volume.metadata.annotations![usedBytesAnnotation] = '2Gi';
  const { path } = volume.spec.local!;
  mkdirSync(path, { recursive: true });
  writeFileSync(join(path, 'layer'), '');
  const users = [record(task({ spec: { claimPaths: { [key.name]: path } } }))];
  const evictions: string[] = [];
  const volumes = new ElasticVolumes({
    node,
    claims,
    clock,
    events: { record: () => {} },
    records: () => users,
    evict: (_uid, { message }) => evictions.push(message),
    thresholds: isDiskFull ? [{ signal: 'nodefs.available', less: { units: 2 ** 60 } }] : [],
  });
  const syncAfter = async (minutes: number): Promise<string | undefined> => {
    await clock.advance(minutes * 60_000);
    return volumes.sync(volume);
  };
  return {
    volume,
    users,
    evictions,
    syncAfter,
    files: () => readdirSync(claims.directory, { recursive: true }),
  };
}

it.each([
  ["a user's claim", { namespace: 'team', name: 'data' }, {}],
  ["a tenant's claim with the registry's name", { ...imageRegistry, namespace: 'team' }, {}],
  ['a cache of a fixed size', { ...cache, annotations: {} }, {}],
  ['a cache whose class demands a hard limit', cache, { sizeLimit: 'hard' }],
])('%s is not elastic, and keeps its files on a full disk', async (_title, key, parameters) => {
  const { volume, users, syncAfter, files } = overfull(key, { isDiskFull: true, parameters });
  users.pop();
  expect([isElastic(volume), await syncAfter(0)]).toEqual([false, undefined]);
  expect(files()).toContain('pvc-u/layer');
});

it('the registry keeps its task and its files on a full disk', async () => {
  const { users, evictions, syncAfter, files } = overfull(imageRegistry, { isDiskFull: true });
  expect(await syncAfter(0)).toContain('the disk of node n1 has less than');
  users.pop();
  await syncAfter(10);
  expect([evictions, files()]).toEqual([[], ['pvc-u', 'pvc-u/layer']]);
});

it('a build may stay ahead of its cache for as long as the claim follows', async () => {
  const { volume, evictions, syncAfter } = overfull(cache);
  for (const gibibytes of [2, 4, 8, 16]) {
    volume.metadata.annotations![usedBytesAnnotation] = `${gibibytes}Gi`;
    await syncAfter(1);
    await syncAfter(1);
    volume.spec.capacity['storage'] = `${gibibytes * 1.5}Gi`;
  }
  expect(evictions).toEqual([]);
});

it('a cache whose claim does not grow is emptied, but only after its builds have ended', async () => {
  const { users, evictions, syncAfter, files } = overfull(cache);
  await syncAfter(0);
  await syncAfter(2);
  expect(evictions).toEqual([expect.stringContaining('the build cache has no more room: it holds 2')]);
  expect(files()).toContain('pvc-u/layer');
  users.pop();
  await syncAfter(0);
  expect(files()).toEqual(['pvc-u']);
});
