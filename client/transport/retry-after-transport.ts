/**
 * A transport wrapper that waits and retries when the server throttles a request, as client-go does.
 *
 * Invariant: only requests rejected before processing (429 with Retry-After) are retried, so no request takes
 * effect twice.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { type Clock, sleep } from '../../lib/clock.ts';
import { type Random, systemRandom } from '../../lib/random.ts';
import type {
  Transport,
  TransportAnswer,
  TransportHead,
  TransportRequest,
  TransportStream,
} from './transport.ts';

/**
 * The maximum number of retries after a 429 response, as in client-go. After the last retry, the 429 response
 * is returned to the caller.
 */
const maxRetries = 10;
/** The longest Retry-After to wait for. With a longer one, the 429 response is returned to the caller. */
const longestWaitMs = 30_000;

export class RetryAfterTransport implements Transport {
  readonly #inner: Transport;
  readonly #clock: Clock;
  readonly #random: Random;

  constructor(inner: Transport, clock: Clock, random: Random = systemRandom) {
    this.#inner = inner;
    this.#clock = clock;
    this.#random = random;
  }

  request(request: TransportRequest): Promise<TransportAnswer> {
    return this.#withRetries(request, () => this.#inner.request(request));
  }

  stream(request: TransportRequest): Promise<TransportStream> {
    return this.#withRetries(
      request,
      () => this.#inner.stream(request),
      // Drain the response to free its connection for the next attempt.
      async ({ chunks }) => {
        for await (const _chunk of chunks);
      },
    );
  }

  close(): void {
    this.#inner.close();
  }

  async #withRetries<A extends TransportHead>(
    { signal }: TransportRequest,
    send: () => Promise<A>,
    discard?: (answer: A) => Promise<void>,
  ): Promise<A> {
    for (let retries = 0; ; retries++) {
      const answer = await send();
      const waitMs = waitMsOf(answer);
      if (waitMs === undefined || retries === maxRetries) return answer;
      await discard?.(answer);
      // Add jitter, so that clients that were throttled at the same time do not all retry at the same time.
      await sleep(this.#clock, waitMs * (1 + this.#random.next() / 2), signal);
      if (signal?.aborted) throw new ApiError('Timeout', 'the request was canceled');
    }
  }
}

/** Returns the Retry-After delay, or undefined if the request should not be retried. */
function waitMsOf({ status, headers }: TransportHead): number | undefined {
  if (status !== 429) return undefined;
  const waitMs = Number(headers['retry-after']) * 1000;
  return waitMs >= 0 && waitMs <= longestWaitMs ? waitMs : undefined;
}
