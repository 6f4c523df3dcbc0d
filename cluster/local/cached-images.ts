/**
 * Preloads the image cache that is shared by the nodes of a local cluster. `gantry up` builds a busybox image
 * from the host's busybox binary and adds it to the cache. The examples can then run without a registry.
 */

import { realpath, rm } from 'node:fs/promises';
import { findProgram } from '../../lib/find-program.ts';
import { buildBusyboxImage } from '../../nodeagent/images/archives/busybox-image.ts';
import { loadImage } from '../../nodeagent/images/archives/image-load.ts';
import { findImage } from '../../nodeagent/images/image-store.ts';
import { sharedLibrariesOf } from '../../nodeagent/shared-libraries.ts';
import type { ClusterHome } from './cluster-home.ts';

export async function prepareImages(home: ClusterHome): Promise<void> {
  const binary = findProgram('busybox');
  if (!binary || (await findImage(home.images, 'busybox'))) return;
  const archive = home.path('busybox.tar');
  await buildBusyboxImage({ binary, archive });
  await loadImage(home.images, archive);
  await rm(archive, { force: true });
}

/** Returns the real path of the machine's busybox, unless it needs libraries that another image may lack. */
export async function staticBusybox(): Promise<string | undefined> {
  const binary = findProgram('busybox');
  return binary && (await sharedLibrariesOf(binary)).length === 0 ? realpath(binary) : undefined;
}
