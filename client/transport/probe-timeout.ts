/**
 * Computes the timeout of the liveness probes that a client sends to API servers. If a server does not
 * respond in time, the client fails over to another server (server-link.ts).
 *
 * Failing over helps when one server is frozen, but does harm when all servers are slow. On each failover the
 * client drops its connections, and each new connection costs an overloaded server a TLS handshake.
 *
 * To avoid this, the timeout grows once a probe to every server has timed out. Each further timed-out probe
 * doubles it, with jitter, until it is long enough for a server to respond. A prompt response from any server
 * resets the timeout.
 *
 * A client that knows only one server has nowhere to fail over to, so it always uses the longest timeout.
 */
import { exponentialDelayMs } from '../../lib/loop.ts';
import type { Random } from '../../lib/random.ts';

const shortestMs = 2_000;
/**
 * The longest that the client waits for an API server to answer a health check (`GET /livez`). This must stay
 * below the 30 s timeout of ordinary requests.
 */
const longestMs = 28_000;
const promptMs = 1_000;

export class ProbeTimeout {
  readonly #serverCount: () => number;
  readonly #random: Random;
  /**
   * Detects that all API servers are slow, so that the client waits longer instead of switching between them.
   * Counts the health checks that timed out, on any server. The health check timeout starts to double once
   * the count reaches the number of servers. Any response that arrives within 1 s resets the count.
   */
  #misses = 0;

  constructor(serverCount: () => number, random: Random) {
    this.#serverCount = serverCount;
    this.#random = random;
  }

  get hasOneServer(): boolean {
    return this.#serverCount() === 1;
  }

  nextMs(): number {
    if (this.hasOneServer) return longestMs;
    const doublings = this.#misses - this.#serverCount() + 1;
    if (doublings <= 0) return shortestMs;
    const timeoutMs = exponentialDelayMs({ baseMs: shortestMs, maxMs: longestMs }, doublings + 1);
    return timeoutMs * (1 - this.#random.next() / 4);
  }

  missed(): void {
    this.#misses++;
  }

  responded(afterMs: number): void {
    if (afterMs < promptMs) this.#misses = 0;
  }
}
