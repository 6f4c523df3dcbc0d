/**
 * Decides which stored blobs a pull may reuse. A manifest can name any digest, even one that its registry does not
 * have, so the presence of a blob on the node gives no right to it.
 *
 * Invariant: a pull reuses a blob only if it may use a stored image that contains the blob, or if an earlier pull
 * with the same credential downloaded the blob. `fingerprint` identifies that credential, and is unset for a pull
 * whose image is public.
 */
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isAllowed, readAccess } from './image-access.ts';
import { blobsOf, imageAt } from './image-store.ts';

/** The subdirectory of the image store that has an empty file for each blob of an unfinished pull. */
export const downloadRecords = 'downloads';

export interface BlobUser {
  /** The image store. */
  directory: string;
  fingerprint?: string | undefined;
}

export async function reusableBlobs(user: BlobUser): Promise<ReadonlySet<string>> {
  const { directory, fingerprint } = user;
  const namesIn = (part: string): Promise<string[]> => readdir(join(directory, part)).catch(() => []);
  const reusable = new Set<string>();
  for (const name of await namesIn(downloadRecords))
    if (name.startsWith(prefixOf(user))) reusable.add(`sha256:${name.slice(prefixOf(user).length)}`);
  for (const hex of await namesIn('images')) {
    const digest = `sha256:${hex}`;
    // Check that the image still exists. A private image that was just removed has no access list, and would look
    // public.
    if (isAllowed(await readAccess(directory, digest), fingerprint) && (await imageAt(directory, digest)))
      for (const blob of await blobsOf(directory, digest)) reusable.add(blob);
  }
  return reusable;
}

/** Lets the next attempt of a pull reuse a blob that was downloaded and verified. */
export async function recordDownload(user: BlobUser, digest: string): Promise<void> {
  await mkdir(join(user.directory, downloadRecords), { recursive: true, mode: 0o700 });
  await writeFile(recordPath(user, digest), '');
}

export async function forgetDownloads(user: BlobUser, digests: readonly string[]): Promise<void> {
  for (const digest of digests) await rm(recordPath(user, digest), { force: true });
}

/** Returns the name that marks the files of a pull as belonging to its credential. */
export function ownerOfFiles({ fingerprint = 'everybody' }: BlobUser): string {
  return fingerprint;
}

function prefixOf(user: BlobUser): string {
  return `${ownerOfFiles(user)}.`;
}

function recordPath(user: BlobUser, digest: string): string {
  return join(user.directory, downloadRecords, prefixOf(user) + digest.slice('sha256:'.length));
}
