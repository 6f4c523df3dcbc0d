/**
 * Passes a container's writable layer on to its successor (`ContainerSpec.keptLayer`). The layer is moved into the
 * bundle while a container uses it, so that it counts towards that container's disk usage.
 */
import { readlink, rename, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { undefinedIfCode } from '../../../lib/errors.ts';

const linkName = 'kept-layer';

/** Call before the root is mounted. */
export async function takeKeptLayer(bundle: string, keptLayer: string): Promise<void> {
  await symlink(keptLayer, join(bundle, linkName));
  await rename(keptLayer, join(bundle, 'upper')).catch(undefinedIfCode('ENOENT'));
}

/** Call after the root is unmounted. Safe to repeat, and does nothing once the task's directory is gone. */
export async function returnKeptLayer(bundle: string): Promise<void> {
  const keptLayer = await readlink(join(bundle, linkName)).catch(undefinedIfCode('ENOENT'));
  if (keptLayer) await rename(join(bundle, 'upper'), keptLayer).catch(undefinedIfCode('ENOENT', 'ENOTEMPTY'));
}
