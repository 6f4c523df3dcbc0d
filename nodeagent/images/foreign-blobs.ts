/**
 * Finds the stored blobs that belong only to other tenants' private images. A pull may reuse a blob of a
 * private image only if the pull has access to that image.
 *
 * This rule is needed because an image manifest can reference any digest, even one that its registry does not
 * have. A crafted manifest could otherwise expose another tenant's layers.
 */
import { isAllowed, readAccess } from './image-access.ts';
import { blobsOf, listImages } from './image-store.ts';

/**
 * Returns the digests of the locally stored blobs that an image pull must not reuse. A blob may be reused
 * only if it is part of a stored image that the pull's credentials give access to. `fingerprint` identifies
 * those credentials, and is unset for an anonymous pull.
 */
export async function foreignBlobs(directory: string, fingerprint?: string): Promise<ReadonlySet<string>> {
  const [own, others] = [new Set<string>(), new Set<string>()];
  for (const { digest } of await listImages(directory)) {
    const blobs = isAllowed(await readAccess(directory, digest), fingerprint) ? own : others;
    for (const blob of await blobsOf(directory, digest)) blobs.add(blob);
  }
  for (const blob of own) others.delete(blob);
  return others;
}
