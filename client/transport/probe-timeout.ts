/**
 * How long a client waits for an API server to answer a liveness probe before it fails over (server-link.ts).
 *
 * Failing over helps when one server is frozen. When all are slow it makes things worse: the client drops its connections, and each
 * new one costs an overloaded server a TLS handshake. So once every server has missed a probe, the timeout doubles with each further
 * miss, with jitter, until a server is given enough time. One prompt response from any server resets it.
 */
import type { Random } from '../../lib/random.ts';

const shortestMs = 2_000;
/** The maximum probe timeout, which must stay below the 30 s request timeout. */
const longestMs = 28_000;
const promptMs = 1_000;

export class ProbeTimeout {
  readonly #serverCount: () => number;
  readonly #random: Random;
  /** The number of missed probes across all servers since the last prompt response. */
  #misses = 0;

  constructor(serverCount: () => number, random: Random) {
    this.#serverCount = serverCount;
    this.#random = random;
  }

  nextMs(): number {
    const doublings = this.#misses - this.#serverCount() + 1;
    if (doublings <= 0) return shortestMs;
    return Math.min(longestMs, shortestMs * 2 ** doublings) * (1 - this.#random.next() / 4);
  }

  missed(): void {
    this.#misses++;
  }

  responded(afterMs: number): void {
    if (afterMs < promptMs) this.#misses = 0;
  }
}
