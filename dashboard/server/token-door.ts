/**
 * The door beside an API server: a key is a token of the cluster, and whoever shows one looks with its rights. The API server
 * judges it anew with each question, so a token that has ended opens nothing, however long it is known here.
 */
import { createHash } from 'node:crypto';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Admitted, Door } from './door.ts';
import type { Viewer } from './viewer.ts';

interface Known {
  viewer: Admitted;
  seenMs: number;
}

const keptMs = 10 * 60_000;
const mostViewers = 1000;

export class TokenDoor implements Door {
  readonly #open: (token: string) => Promise<Viewer>;
  readonly #clock: Clock;
  /** By id, the longest unseen first. Who is forgotten is not hung up on: logs go on, and idle connections end by themselves. */
  readonly #known = new Map<string, Known>();

  /** `open` rejects with ApiError Unauthorized for a token that is nobody's. */
  constructor(open: (token: string) => Promise<Viewer>, clock: Clock) {
    this.#open = open;
    this.#clock = clock;
  }

  /** Under whichever name the API server is asked: its certificate has proven that to the browser. */
  originOf({ headers }: Parameters<Door['originOf']>[0]): string {
    return `https://${headers.host}`;
  }

  requireKey(key: string): void {
    if (!/^[\x21-\x7e]+$/.test(key)) throw new ApiError('Unauthorized', 'log in first');
  }

  async viewerOf(token: string): Promise<Admitted> {
    const id = createHash('sha256').update(token).digest('base64url');
    // Strangers take nobody's place: only who is somebody is remembered.
    const viewer = this.#known.get(id)?.viewer ?? { ...(await this.#open(token)), id };
    const seenMs = this.#clock.monotonicMs();
    this.#known.delete(id);
    this.#known.set(id, { viewer, seenMs });
    for (const [other, known] of this.#known) {
      if (this.#known.size <= mostViewers && seenMs - known.seenMs < keptMs) break;
      this.#known.delete(other);
    }
    return viewer;
  }
}
