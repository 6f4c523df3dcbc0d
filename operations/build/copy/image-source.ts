/** Opens the repository that an image is copied from: one in a registry, or one of a namespace of the cluster. */
import type { IncomingMessage } from 'node:http';
import { repositoryOf } from '../../../api/kinds/images/registry-names.ts';
import type { ImageName } from '../../../api/kinds/tasks/image-reference.ts';
import { readBody } from '../../../api/meta/bounded-body.ts';
import type { RepositoryReader } from '../../../api/registry/cosign.ts';
import { maxManifestBytes } from '../../../api/registry/digests.ts';
import type { FoundManifest } from '../../../api/registry/registry-client.ts';
import type { ClusterConfig } from '../../../client/access/cluster-config.ts';
import { type ResolvedImage, resolveImage } from '../../../nodeagent/images/image-resolve.ts';
import { resolveStoredImage } from '../../../nodeagent/images/registry/cluster-registry.ts';
import { Connections } from '../../../nodeagent/images/registry/connections.ts';
import { registryAt } from '../../../nodeagent/images/registry/registries.ts';
import { userLogins } from '../../../nodeagent/images/registry/user-logins.ts';
import { type Retrying, withRetries } from './retries.ts';
import { type Environment, userEndpoints } from './user-registries.ts';

export interface ImageSource extends Omit<RepositoryReader, 'digest'> {
  /** The manifest or index that the image's name refers to. */
  named: FoundManifest;
  /** One function for each place that may have a blob, in the order in which to try them. */
  blobOpeners: ((digest: string, offset: number, signal: AbortSignal) => Promise<IncomingMessage>)[];
  /** `NAMESPACE/NAME`, if the cluster's registry can link the blobs instead of receiving them again. */
  mountFrom?: string;
}

/** Uses this machine's mirrors, certificates, proxy and logins. Throws ApiError. */
export async function registrySource(
  name: ImageName,
  request: Retrying & { env: Environment },
): Promise<ImageSource> {
  const { endpoints, registries } = await userEndpoints(name, request.env);
  const logins = await userLogins(
    endpoints.map(({ url }) => registryAt(url)),
    request,
  );
  const options = { endpoints, registries, logins, connections: new Connections(registries) };
  const image = await withRetries(request, () =>
    resolveImage(name, { ...options, signal: request.signal, mayBeCached: false }),
  );
  return sourceOf(image, request);
}

/** Reads with the caller's permissions. Throws ApiError. */
export async function storedSource(
  name: ImageName & { digest: string },
  request: Retrying & { config: ClusterConfig; namespace: string },
): Promise<ImageSource> {
  const repository = `${request.namespace}/${repositoryOf(name)}`;
  const source = await sourceOf(resolveStoredImage(request.config, { ...name, repository }), request);
  return { ...source, mountFrom: repository };
}

async function sourceOf(image: ResolvedImage, request: Retrying): Promise<ImageSource> {
  const { client, from, others, namedDigest } = image;
  const { signal } = request;
  const manifest = (reference: string): Promise<FoundManifest> =>
    withRetries(request, () => client.manifest(from, reference, signal));
  return {
    named: image.named ?? (await manifest(namedDigest)),
    manifest: async (reference) => (await manifest(reference)).bytes,
    blob: (digest) =>
      withRetries(request, async () =>
        readBody(await client.blob(from, digest, 0, signal), maxManifestBytes),
      ),
    // Registries without the referrers API respond with various errors.
    referrers: (digest) => client.referrers(from, digest, signal).catch(() => undefined),
    blobOpeners: [from, ...others].map(
      (place) => (digest, offset, stop) => client.blob(place, digest, offset, stop),
    ),
  };
}
