/**
 * Controls which tasks may use the images that are stored on the node. Any task may use an image that was
 * loaded from an archive, or pulled without a task's credentials. For any other image, the task needs
 * credentials that the registry has accepted for that image. The agent stores only fingerprints of those
 * credentials.
 *
 * Invariant: a tenant cannot use another tenant's private image just because it is on the node (Kubernetes
 * KEP-2535).
 */

import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { undefinedIfCode } from '../../lib/errors.ts';
import { writeStoreFile } from './atomic-file.ts';
import { imageAt } from './image-store.ts';

/** The fingerprints of the credentials that may use an image, or 'everybody' for a public image. */
export type ImageAccess = 'everybody' | ReadonlySet<string>;

export async function readAccess(directory: string, digest: string): Promise<ImageAccess> {
  const text = await readFile(accessPath(directory, digest), 'utf8').catch(undefinedIfCode('ENOENT'));
  return text === undefined ? 'everybody' : new Set(JSON.parse(text) as string[]);
}

export function isAllowed(access: ImageAccess, fingerprint?: string): boolean {
  return access === 'everybody' || (fingerprint !== undefined && access.has(fingerprint));
}

/**
 * Lets tasks that have a certain registry credential use a private image on this node. `fingerprint`
 * identifies that credential.
 *
 * An image without an access list is public. For a new image, call this function before storing the image, so
 * that it is never briefly public. An image that is already stored as public stays public.
 */
export async function grantPrivateAccess(
  directory: string,
  digest: string,
  fingerprint: string,
): Promise<void> {
  const known = await readAccess(directory, digest);
  if (known === 'everybody' && (await imageAt(directory, digest))) return;
  const logins = [...new Set([...(known === 'everybody' ? [] : known), fingerprint])];
  await writeStoreFile(directory, accessPath(directory, digest), JSON.stringify(logins));
}

export async function makePublic(directory: string, digest: string): Promise<void> {
  await rm(accessPath(directory, digest), { force: true });
}

function accessPath(directory: string, digest: string): string {
  return join(directory, 'access', `${digest.slice('sha256:'.length)}.json`);
}
