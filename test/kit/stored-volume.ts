/** Creates a persistent volume with data in a node's root directory, as the agent would. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PersistentVolume } from '../../api/kinds/resources.ts';
import { persistentDirectoryIn, recordVolume } from '../../nodeagent/volumes/stored-volumes.ts';

/** Creates volume `pvc-1` of claim `shop/data`. Returns its directory, which contains the file `rows`. */
export async function storeVolume(rootDirectory: string): Promise<string> {
  const path = join(persistentDirectoryIn(rootDirectory), 'pvc-1');
  mkdirSync(path, { recursive: true });
  writeFileSync(join(path, 'rows'), 'precious');
  await recordVolume(rootDirectory, {
    metadata: { name: 'pvc-1' },
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '1Gi' },
      storageClassName: 'local',
      local: { path },
      claimRef: { namespace: 'shop', name: 'data', uid: 'u1' },
    },
    status: { phase: 'Bound' },
  } as unknown as PersistentVolume);
  return path;
}
