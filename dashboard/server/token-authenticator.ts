/**
 * Authenticates dashboard users by their tokens for the cluster. The API client for each valid token is
 * cached, so that it is not set up again for every request. This does not extend a token's lifetime: the
 * client sends the token with each API request, and the API server rejects it once it has expired.
 */
import { createHash } from 'node:crypto';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Clock } from '../../lib/clock.ts';
import type { AuthenticatedViewer, Authenticator } from './authenticator.ts';
import type { Viewer } from './viewer.ts';

interface CachedViewer {
  viewer: AuthenticatedViewer;
  seenMs: number;
}

const keptMs = 10 * 60_000;
const maxViewers = 1000;

export class TokenAuthenticator implements Authenticator {
  readonly #open: (token: string) => Promise<Viewer>;
  readonly #clock: Clock;
  /**
   * Recently seen users, keyed by the SHA-256 hash of their token, least recently used first. Each entry
   * holds an API client that uses that token. Evicting an entry does not close the client, so a log that the
   * user is following keeps streaming. The client's idle connections time out by themselves.
   */
  readonly #known = new Map<string, CachedViewer>();

  /**
   * The `open` callback connects to the cluster with a user's token. It must reject with ApiError
   * Unauthorized if the token is invalid.
   */
  constructor(open: (token: string) => Promise<Viewer>, clock: Clock) {
    this.#open = open;
    this.#clock = clock;
  }

  /**
   * Returns the HTTPS origin that corresponds to the request's Host header. Any host name is accepted,
   * because the browser has already verified that name against the API server's certificate.
   */
  originOf({ headers }: Parameters<Authenticator['originOf']>[0]): string {
    return `https://${headers.host}`;
  }

  requireKey(key: string): void {
    if (!/^[\x21-\x7e]+$/.test(key)) throw new ApiError('Unauthorized', 'log in first');
  }

  async viewerOf(token: string): Promise<AuthenticatedViewer> {
    const id = createHash('sha256').update(token).digest('base64url');
    // Cache only authenticated tokens, so that invalid ones cannot evict valid entries.
    const viewer = this.#known.get(id)?.viewer ?? { ...(await this.#open(token)), id };
    const seenMs = this.#clock.monotonicMs();
    this.#known.delete(id);
    this.#known.set(id, { viewer, seenMs });
    for (const [other, known] of this.#known) {
      if (this.#known.size <= maxViewers && seenMs - known.seenMs < keptMs) break;
      this.#known.delete(other);
    }
    return viewer;
  }

  forget({ id }: AuthenticatedViewer): void {
    this.#known.delete(id);
  }
}
