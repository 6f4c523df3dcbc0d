/**
 * Resolves an image name to a digest. Tries the registry's mirrors first and then the registry itself. For
 * each mirror or registry, tries every matching credential.
 */

import type { ImageName } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError, asApiError, hasReason } from '../../api/meta/api-error.ts';
import { readBody } from '../../api/meta/bounded-body.ts';
import { type Credential, credentialsFor } from '../../api/registry/credentials.ts';
import { maxManifestBytes, sha256 } from '../../api/registry/digests.ts';
import type { Endpoint } from '../../api/registry/exchange.ts';
import { type FoundManifest, RegistryClient, type Repository } from '../../api/registry/registry-client.ts';
import { RegistryResponseError } from '../../api/registry/registry-error.ts';
import { parseBoundedJson } from '../../lib/bounded-reader.ts';
import { type ImagePlatform, indexEntries, parseManifest } from './image-manifest.ts';
import { compatibleManifests, isSupportedPlatform, unsupportedPlatformError } from './platform.ts';
import type { Connections } from './registry/connections.ts';
import { endpointsOf, type Registries, registryAt } from './registry/registries.ts';

export interface ResolveOptions {
  registries: Registries;
  /** The places to try, instead of those that `registries` gives for the name. */
  endpoints?: readonly Endpoint[];
  connections: Connections;
  logins: readonly Credential[];
  /** Tried after `logins`, even if they match the image more closely. */
  nodeLogins?: readonly Credential[];
  signal: AbortSignal;
  /**
   * Whether the image may already be on the node. If so, the agent asks the registry only for the digest,
   * which is cheaper than downloading the manifest.
   */
  mayBeCached: boolean;
}

export interface ResolvedImage {
  /** The digest that the name resolves to. For a multi-platform image this is the digest of the index. */
  namedDigest: string;
  /** The repository, in a registry or a mirror, that resolved the image name to a digest. */
  from: Repository;
  /**
   * Fallback repositories, in a registry or a mirror, from which to download the image's blobs if `from`
   * cannot provide them.
   */
  others: readonly Repository[];
  client: RegistryClient;
  /**
   * The manifest or image index that the image name resolves to. Set only if it was downloaded while the name
   * was being resolved.
   */
  named?: FoundManifest;
}

const maxIndexDepth = 4;

/**
 * Resolves an image name to a digest by trying each mirror and the registry. If all of them fail, throws one
 * ApiError that combines their errors. If there was only one to try, throws its error unchanged.
 */
export async function resolveImage(name: ImageName, options: ResolveOptions): Promise<ResolvedImage> {
  const client = new RegistryClient(options.connections);
  const places = repositoriesToTry(name, options);
  const problems: unknown[] = [];
  for (const users of places) {
    let problem: unknown;
    for (const from of users) {
      try {
        const found = await resolveAt(name, from, client, options);
        const others = places.flatMap((each) => (each === users ? [] : each));
        return { ...found, from, others, client };
      } catch (error) {
        options.signal.throwIfAborted();
        // Prefer the error from an authenticated request, because it is more informative than the error from
        // an anonymous request.
        if (from.login || problem === undefined) problem = error;
        // Token services also refuse an expired login with 400 or 429, and the image may need no login.
        const mayBeStale =
          error instanceof RegistryResponseError && options.nodeLogins?.some((login) => login === from.login);
        if (!mayBeStale && !hasReason(error, 'Unauthorized', 'Forbidden', 'NotFound')) break;
      }
    }
    problems.push(problem);
  }
  if (problems.length === 1) throw problems[0];
  const errors = problems.map(asApiError);
  throw new ApiError(
    errors.at(-1)!.reason,
    errors.map(({ message }) => message).join('; '),
    {},
    new AggregateError(problems),
  );
}

/** Returns, for each endpoint, the credentials to try in order. Anonymous access comes last. */
function repositoriesToTry(
  name: ImageName,
  { registries, endpoints, logins, nodeLogins = [] }: ResolveOptions,
): Repository[][] {
  return (endpoints ?? endpointsOf(registries, name)).map((endpoint) => {
    // Credentials are per host: never send the upstream registry's credentials to a mirror.
    const registry = endpoint.mirrorOf === undefined ? name.registry : registryAt(endpoint.url);
    const own = [logins, nodeLogins].flatMap((all) =>
      credentialsFor(all, { registry, repository: endpoint.repository }),
    );
    const users = [...own, ...(endpoint.login ? [endpoint.login] : [])];
    return [...users.map((login) => ({ endpoint, login })), { endpoint }];
  });
}

async function resolveAt(
  { tag, digest = '' }: ImageName,
  from: Repository,
  client: RegistryClient,
  { mayBeCached, signal }: ResolveOptions,
): Promise<Pick<ResolvedImage, 'namedDigest' | 'named'>> {
  const reference = tag ?? digest;
  const namedDigest = mayBeCached ? await client.digest(from, reference, signal) : undefined;
  if (namedDigest !== undefined) return { namedDigest };
  const named = await client.manifest(from, reference, signal);
  return { namedDigest: named.digest, named };
}

/** Returns the manifest for this node's platform. Throws ApiError NotFound if there is none. */
export async function manifestOf(image: ResolvedImage, signal: AbortSignal): Promise<FoundManifest> {
  const { client, from, namedDigest } = image;
  const named = image.named ?? (await client.manifest(from, namedDigest, signal));
  return manifestIn(named, image, { signal, depth: 0 });
}

async function manifestIn(
  named: FoundManifest,
  image: ResolvedImage,
  { signal, depth }: { signal: AbortSignal; depth: number },
): Promise<FoundManifest> {
  const entries = indexEntries(named.bytes);
  if (!entries) return named;
  if (depth === maxIndexDepth)
    throw new ApiError('BadRequest', `the image's indexes are nested more than ${maxIndexDepth} levels deep`);
  const refused: ImagePlatform[] = [];
  for (const entry of compatibleManifests(entries)) {
    const found = await image.client.manifest(image.from, entry.digest, signal);
    const manifest = await manifestIn(found, image, { signal, depth: depth + 1 });
    if (entry.platform?.architecture !== undefined) return manifest;
    const platform = await platformOf(manifest, image, signal);
    if (isSupportedPlatform(platform)) return manifest;
    refused.push(platform);
  }
  throw unsupportedPlatformError(refused);
}

/** Reads the platform from the image's configuration blob. */
async function platformOf(
  { bytes }: FoundManifest,
  { client, from }: ResolvedImage,
  signal: AbortSignal,
): Promise<ImagePlatform> {
  const { config } = parseManifest(bytes);
  const body = await readBody(await client.blob(from, config.digest, 0, signal), maxManifestBytes);
  if (sha256(body) !== config.digest)
    throw new ApiError('BadRequest', 'the image configuration is corrupt: it does not match its digest');
  const { os, architecture, variant } = parseBoundedJson<ImagePlatform>(body);
  return { os, architecture, variant };
}
