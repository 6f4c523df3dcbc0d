/**
 * Speaks the registries' own protocol (OCI distribution v2): manifests and blobs by digest, with Basic and
 * Bearer authentication. One client serves one pull: tokens live minutes.
 *
 * Invariant: nothing that does not hash to its digest is ever given out. A login is sent to the registry it is
 * for, and to the token service that registry names; never along a redirect to another host.
 */
import type { IncomingMessage } from 'node:http';
import { isDigest } from '../../../api/kinds/tasks/image-digest.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { readBody } from '../../../client/transport/bounded-body.ts';
import { digestAs, manifestTypes, maxManifestBytes, sha256 } from '../image-manifest.ts';
import type { Connections, Exchange } from './connections.ts';
import type { Credential } from './credentials.ts';
import { refusal } from './refusal.ts';
import type { Endpoint } from './registries.ts';
import { answerChallenge } from './registry-login.ts';

/** One repository at one place, as one user. */
export interface Repository {
  endpoint: Endpoint;
  /** Absent: nobody in particular. */
  login?: Credential;
}

export interface FoundManifest {
  digest: string;
  bytes: Buffer;
}

const maxRedirects = 10;
/** As Go's client, and so containerd, sends them: some registries know only what is asked for by name. */
const accept = [...manifestTypes, '*/*'].join(', ');

export class RegistryClient {
  readonly #connections: Connections;
  /** Authorization headers that worked, by host, repository and user. */
  readonly #headers = new Map<string, string>();

  constructor(connections: Connections) {
    this.#connections = connections;
  }

  /**
   * What a tag or digest stands for, without fetching it: that counts towards no limit. Undefined when the registry does
   * not say, for whatever reason: `manifest` tells.
   */
  async digest(from: Repository, reference: string, signal: AbortSignal): Promise<string | undefined> {
    const how = { method: 'HEAD', headers: { accept }, signal } as const;
    try {
      const answer = await this.#ask(from, `manifests/${reference}`, how);
      answer.resume();
      const digest = String(answer.headers['docker-content-digest'] ?? '');
      return isDigest(digest) ? digest : undefined;
    } catch {
      signal.throwIfAborted();
      return undefined;
    }
  }

  /** `reference`: a tag or a digest. Throws ApiError: NotFound, Unauthorized, Forbidden, TooManyRequests, ServiceUnavailable. */
  async manifest(from: Repository, reference: string, signal: AbortSignal): Promise<FoundManifest> {
    const answer = await this.#ask(from, `manifests/${reference}`, { headers: { accept }, signal });
    const bytes = await readBody(answer, maxManifestBytes);
    if ((digestAs(reference, bytes) ?? reference) !== reference)
      throw new ApiError(
        'BadRequest',
        `corrupt: ${hostOf(from)} answered with ${sha256(bytes)} for ${reference}`,
      );
    return { digest: sha256(bytes), bytes };
  }

  /** From the byte `offset` on, if the registry can do that: status 206 says so. Throws ApiError as above. */
  blob(from: Repository, digest: string, offset: number, signal: AbortSignal): Promise<IncomingMessage> {
    const headers: Record<string, string> = { 'accept-encoding': 'identity' };
    if (offset > 0) headers['range'] = `bytes=${offset}-`;
    return this.#ask(from, `blobs/${digest}`, { headers, signal });
  }

  async #ask(from: Repository, path: string, exchange: Exchange): Promise<IncomingMessage> {
    const { endpoint } = from;
    let url = new URL(`${endpoint.url}/${endpoint.repository}/${path}`);
    // For caches that stand for many registries.
    if (endpoint.mirrorOf !== undefined) url.searchParams.set('ns', endpoint.mirrorOf);
    for (let hops = 0; hops <= maxRedirects; hops++) {
      const answer = await this.#authorized(url, from, exchange);
      if (answer.statusCode === 200 || answer.statusCode === 206) return answer;
      if (!isRedirect(answer)) throw await refusal(answer, hostOf(from));
      answer.resume();
      url = new URL(answer.headers.location ?? '', url);
      // What has a digest may come by any way.
      const isPinned = path.includes(':');
      if (url.protocol !== 'https:' && !isPinned && this.#connections.isStrict(url, endpoint.url))
        throw new ApiError('ServiceUnavailable', `${hostOf(from)} redirects to ${url.protocol}, not https`);
    }
    throw new ApiError('ServiceUnavailable', `${hostOf(from)} redirects for ever`);
  }

  /** Each host that is asked may have a challenge of its own; only the registry's is answered with the login. */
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
    const answer = await ask(known);
    const challenge = answer.headers['www-authenticate'];
    if (answer.statusCode !== 401 || challenge === undefined) return answer;
    const wish = {
      registry: isRegistry ? registry : url.origin,
      repository,
      signal: exchange.signal,
      ...own,
    };
    const header = await answerChallenge(this.#connections, challenge, wish).catch((error: unknown) => {
      answer.resume();
      throw error;
    });
    // Compared with what was shown: another request may have been answered meanwhile.
    if (header === undefined || header === known) return answer;
    answer.resume();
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
