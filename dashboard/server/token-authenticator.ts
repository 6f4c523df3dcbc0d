/**
 * Authenticates dashboard users by their cluster tokens, and caches the result. A cached token gives no
 * access after it expires, because the API server checks the token again on every request.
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
   * The cache of authenticated users, keyed by ID. The least recently used entry comes first. Evicting a user
   * does not close that user's connections to the API server. Log streams continue, and idle connections time
   * out.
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
}
