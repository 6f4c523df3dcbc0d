/**
 * A client for the OCI distribution API (v2) that fetches manifests and blobs with Basic or Bearer
 * authentication. Each pull uses a new client, because tokens expire within minutes.
 *
 * Invariant: content that does not match its digest is never used. Credentials are sent only to their
 * registry and its token service, never to another host after a redirect.
 */
import type { IncomingMessage } from 'node:http';
import { manifestMediaTypes } from '../kinds/images/registry-names.ts';
import { isDigest } from '../kinds/tasks/image-digest.ts';
import { ApiError } from '../meta/api-error.ts';
import { readBody } from '../meta/bounded-body.ts';
import type { Credential } from './credentials.ts';
import { digestAs, maxManifestBytes, sha256 } from './digests.ts';
import type { Endpoint, Exchange, RegistryConnections } from './exchange.ts';
import { registryError } from './registry-error.ts';
import { answerChallenge } from './registry-login.ts';

/** A repository on a registry or mirror, with the credentials to access it. */
export interface Repository {
  endpoint: Endpoint;
  /** The credentials for the registry. If unset, requests are anonymous. */
  login?: Credential;
}

export interface FoundManifest {
  digest: string;
  bytes: Buffer;
}

const maxRedirects = 10;
/**
 * The Accept header lists every manifest type, as containerd's does, because some registries serve only
 * explicitly listed types.
 */
const accept = [...manifestMediaTypes, '*/*'].join(', ');

export class RegistryClient {
  readonly #connections: RegistryConnections;
  /** A cache of the Authorization headers that a server has accepted, keyed by host, repository and user. */
  readonly #headers = new Map<string, string>();

  constructor(connections: RegistryConnections) {
    this.#connections = connections;
  }

  /**
   * Resolves a tag or digest with a HEAD request, which does not count towards pull rate limits. Returns
   * undefined on any failure; the caller then calls `manifest`, which reports the error.
   */
  async digest(from: Repository, reference: string, signal: AbortSignal): Promise<string | undefined> {
    const how = { method: 'HEAD', headers: { accept }, signal } as const;
    try {
      const response = await this.#request(from, `manifests/${reference}`, how);
      response.resume();
      const digest = String(response.headers['docker-content-digest'] ?? '');
      return isDigest(digest) ? digest : undefined;
    } catch {
      signal.throwIfAborted();
      return undefined;
    }
  }

  /**
   * Downloads a manifest by tag or digest. Throws ApiError NotFound, Unauthorized, Forbidden, TooManyRequests
   * or ServiceUnavailable.
   */
  async manifest(from: Repository, reference: string, signal: AbortSignal): Promise<FoundManifest> {
    const response = await this.#request(from, `manifests/${reference}`, { headers: { accept }, signal });
    const bytes = await readBody(response, maxManifestBytes);
    if ((digestAs(reference, bytes) ?? reference) !== reference)
      throw new ApiError(
        'BadRequest',
        `corrupt manifest: ${hostOf(from)} returned content with digest ${sha256(bytes)} for ${reference}`,
      );
    return { digest: sha256(bytes), bytes };
  }

  /**
   * Requests a blob, starting at byte `offset`. A response with status 206 means that the registry honored
   * the offset. Throws the same errors as the `manifest` method.
   */
  blob(from: Repository, digest: string, offset: number, signal: AbortSignal): Promise<IncomingMessage> {
    const headers: Record<string, string> = { 'accept-encoding': 'identity' };
    if (offset > 0) headers['range'] = `bytes=${offset}-`;
    return this.#request(from, `blobs/${digest}`, { headers, signal });
  }

  /** Throws the same errors as the `blob` method, without downloading the blob. */
  async confirmBlob(from: Repository, digest: string, signal: AbortSignal): Promise<void> {
    try {
      (await this.#request(from, `blobs/${digest}`, { method: 'HEAD', signal })).resume();
    } catch {
      // Some registries redirect to a storage URL that is signed only for GET.
      (await this.#request(from, `blobs/${digest}`, { headers: { range: 'bytes=0-0' }, signal })).destroy();
    }
  }

  /** Returns the index of the artifacts that refer to a manifest. Not every registry has this endpoint. */
  async referrers(from: Repository, digest: string, signal: AbortSignal): Promise<Buffer> {
    const response = await this.#request(from, `referrers/${digest}`, { headers: { accept }, signal });
    return readBody(response, maxManifestBytes);
  }

  async #request(from: Repository, path: string, exchange: Exchange): Promise<IncomingMessage> {
    const { endpoint } = from;
    let url = new URL(`${endpoint.url}/${endpoint.repository}/${path}`);
    // A mirror may serve several upstream registries. The `ns` query parameter tells the mirror which
    // registry the request is for.
    if (endpoint.mirrorOf !== undefined) url.searchParams.set('ns', endpoint.mirrorOf);
    for (let hops = 0; hops <= maxRedirects; hops++) {
      const response = await this.#authorized(url, from, exchange);
      if (response.statusCode === 200 || response.statusCode === 206) return response;
      if (!isRedirect(response)) throw await registryError(response, hostOf(from));
      response.resume();
      url = new URL(response.headers.location ?? '', url);
      // Follow a redirect to plain HTTP only if the content was requested by digest. Such content is checked
      // against the digest after the download.
      const isPinned = path.includes(':');
      if (url.protocol !== 'https:' && !isPinned && this.#connections.isStrict(url, endpoint.url))
        throw new ApiError(
          'ServiceUnavailable',
          `${hostOf(from)} redirected to an insecure ${url.protocol} URL; https is required`,
        );
    }
    throw new ApiError('ServiceUnavailable', `${hostOf(from)} redirected more than ${maxRedirects} times`);
  }

  /**
   * Sends a request, and retries it if the response is an authentication challenge. Any host may send a
   * challenge. The client uses its credentials only if the challenge comes from the registry itself.
   */
  async #authorized(url: URL, { endpoint, login }: Repository, exchange: Exchange): Promise<IncomingMessage> {
    const isRegistry = url.host === new URL(endpoint.url).host;
    const own = isRegistry && login ? { login } : {};
    const { repository, url: registry } = endpoint;
    const key = `${url.host} ${repository} ${JSON.stringify(own)}`;
    const ask = (authorization: string | undefined): Promise<IncomingMessage> => {
      const headers = { ...exchange.headers, ...(authorization === undefined ? {} : { authorization }) };
      return this.#connections.exchange(url, { ...exchange, headers, namedBy: registry });
    };
    const known = this.#headers.get(key);
    const response = await ask(known);
    const challenge = response.headers['www-authenticate'];
    if (response.statusCode !== 401 || challenge === undefined) return response;
    const authRequest = {
      registry: isRegistry ? registry : url.origin,
      repository,
      signal: exchange.signal,
      ...own,
    };
    const header = await answerChallenge(this.#connections, challenge, authRequest).catch(
      (error: unknown) => {
        response.resume();
        throw error;
      },
    );
    // Do not retry with the Authorization header that the registry just rejected. Compare against the header
    // that this request sent, not the cached one, because a concurrent request may have updated the cache.
    if (header === undefined || header === known) return response;
    response.resume();
    this.#headers.set(key, header);
    return ask(header);
  }
}

function isRedirect({ statusCode = 0, headers }: IncomingMessage): boolean {
  return statusCode >= 300 && statusCode < 400 && headers.location !== undefined;
}

function hostOf({ endpoint }: Repository): string {
  return new URL(endpoint.url).host;
}
