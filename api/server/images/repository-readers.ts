/** Reads manifests and signatures from where a task's node would pull the image. */

import { createSecureContext, type SecureContext } from 'node:tls';
import { AddressGuard } from '../../../lib/address-guard.ts';
import { messageOf } from '../../../lib/errors.ts';
import { Memo } from '../../../lib/memo.ts';
import { sendOutbound } from '../../../lib/outbound/request.ts';
import { systemCaCertificates } from '../../../lib/outbound/system-cas.ts';
import { canonicalName } from '../../kinds/images/image-patterns.ts';
import { findVersion, storedImageName } from '../../kinds/images/image-versions.ts';
import {
  manifestMediaTypes,
  registryRoot,
  repositoryOf,
  storageName,
} from '../../kinds/images/registry-names.ts';
import type { ImagePolicy } from '../../kinds/resources.ts';
import { defaultRegistry } from '../../kinds/tasks/image-reference.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import { readBody } from '../../meta/bounded-body.ts';
import type { RepositoryReader } from '../../registry/cosign.ts';
import { credentialsFor } from '../../registry/credentials.ts';
import { maxManifestBytes } from '../../registry/digests.ts';
import type { RegistryConnections } from '../../registry/exchange.ts';
import { RegistryClient, type Repository } from '../../registry/registry-client.ts';
import type { Backend, ImageCheck } from '../call.ts';
import { versionsOf } from './image-records.ts';
import { requestRegistry } from './registry-connection.ts';

export function storedRepository(
  backend: Backend,
  { namespace, namespaceUid, name }: ImageCheck & { namespaceUid: string },
  signal: AbortSignal,
): RepositoryReader {
  const repository = repositoryOf(name);
  const root = `${registryRoot}/${storageName(namespaceUid, storedImageName(repository))}`;
  const missing = (what: string): ApiError =>
    new ApiError('NotFound', `the stored image ${repository} has no ${what}`);
  const read = async (path: string): Promise<Buffer> => {
    const headers = { accept: manifestMediaTypes.join(', ') };
    const request = { method: 'GET', url: `${root}/${path}`, headers, body: Buffer.alloc(0), signal };
    const { status, body } = await requestRegistry(backend, request, { waitMs: 0 });
    if (status !== 200) throw missing(path);
    return readBody(body as AsyncIterable<Buffer>, maxManifestBytes);
  };
  const digest = async (reference: string): Promise<string> => {
    const version = findVersion(versionsOf(backend, { namespace, repository }), reference);
    if (!version) throw missing(`version ${reference}`);
    return version.digest;
  };
  return {
    digest,
    manifest: async (reference) => read(`manifests/${await digest(reference)}`),
    blob: (reference) => read(`blobs/${reference}`),
    referrers: async () => undefined,
  };
}

export function remoteRepository(
  { name, policy, logins }: ImageCheck,
  signal: AbortSignal,
): RepositoryReader {
  const { registry, repository } = canonicalName(name);
  const isNamed = policy.spec.images.some((pattern) => pattern.startsWith(`${registry}/`));
  const scheme = isNamed && policy.spec.plainHTTP ? 'http' : 'https';
  const host = registry === defaultRegistry ? `registry-1.${registry}` : registry;
  const endpoint = { url: `${scheme}://${host}${registryRoot}`, repository };
  const client = new RegistryClient(connections(policy, isNamed));
  const withLogin = async <T>(read: (from: Repository) => Promise<T>): Promise<T> => {
    for (const login of credentialsFor(logins, name))
      try {
        return await read({ endpoint, login });
      } catch (error) {
        if (!hasReason(error, 'Unauthorized', 'Forbidden')) throw error;
      }
    return read({ endpoint });
  };
  return {
    digest: (tag) =>
      withLogin(
        async (from) =>
          (await client.digest(from, tag, signal)) ?? (await client.manifest(from, tag, signal)).digest,
      ),
    manifest: (reference) =>
      withLogin(async (from) => (await client.manifest(from, reference, signal)).bytes),
    blob: (digest) =>
      withLogin(async (from) => readBody(await client.blob(from, digest, 0, signal), maxManifestBytes)),
    // Treat errors as "no referrers API", because registries without that endpoint respond with various errors.
    referrers: (digest) =>
      withLogin((from) => client.referrers(from, digest, signal)).catch((error: unknown) => {
        if (hasReason(error, 'TooManyRequests')) throw error;
        return undefined;
      }),
  };
}

/** Caches a TLS context for each `registryCA`, because parsing the machine's CAs takes tens of milliseconds. */
const secureContexts = new Memo<string, SecureContext>(16);

/** A registry that the policy does not name was chosen by a tenant, so it must not resolve to the server's machine. */
function connections(
  { spec: { registryCA, plainHTTP } }: ImagePolicy,
  isNamed: boolean,
): RegistryConnections {
  const guard = isNamed ? undefined : new AddressGuard();
  const secureContext =
    registryCA &&
    secureContexts.get(registryCA, () =>
      createSecureContext({ ca: [...systemCaCertificates(), registryCA] }),
    );
  const tls = secureContext ? { secureContext, rejectUnauthorized: true } : undefined;
  return {
    isStrict: () => !(isNamed && plainHTTP),
    async exchange(url, { method, headers, body, signal }) {
      try {
        if (guard && url.protocol !== 'https:') throw new Error('https is required');
        guard?.check(url.hostname);
        return await sendOutbound(url, {
          method,
          headers: { ...headers, 'user-agent': 'gantry-apiserver' },
          body,
          signal,
          guard: guard && { lookup: guard.lookup, isInCluster: () => false },
          tls,
        });
      } catch (error) {
        throw new ApiError(
          'ServiceUnavailable',
          `cannot reach the registry ${url.host}: ${messageOf(error)}`,
        );
      }
    },
  };
}
