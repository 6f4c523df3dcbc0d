/**
 * Waits and asks again when the server has too much to do, as Kubernetes' client-go does. Stands around another
 * transport.
 *
 * Invariant: only what the server refused before it began (429 with Retry-After) is sent again, so nothing is
 * ever done twice.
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

/** client-go's. The last refusal is the caller's. */
const maxRetries = 10;
/** Who is told to wait for longer has better things to do. */
const longestWaitMs = 30_000;

export class PatientTransport implements Transport {
  readonly #inner: Transport;
  readonly #clock: Clock;
  readonly #random: Random;

  constructor(inner: Transport, clock: Clock, random: Random = systemRandom) {
    this.#inner = inner;
    this.#clock = clock;
    this.#random = random;
  }

  request(request: TransportRequest): Promise<TransportAnswer> {
    return this.#patiently(request, () => this.#inner.request(request));
  }

  stream(request: TransportRequest): Promise<TransportStream> {
    return this.#patiently(
      request,
      () => this.#inner.stream(request),
      // Read to its end, its connection is free for the next attempt.
      async ({ chunks }) => {
        for await (const _chunk of chunks);
      },
    );
  }

  close(): void {
    this.#inner.close();
  }

  async #patiently<A extends TransportHead>(
    { signal }: TransportRequest,
    send: () => Promise<A>,
    discard?: (answer: A) => Promise<void>,
  ): Promise<A> {
    for (let retries = 0; ; retries++) {
      const answer = await send();
      const waitMs = waitMsOf(answer);
      if (waitMs === undefined || retries === maxRetries) return answer;
      await discard?.(answer);
      // Jitter, so that the clients that were refused together do not return together.
      await sleep(this.#clock, waitMs * (1 + this.#random.next() / 2), signal);
      if (signal?.aborted) throw new ApiError('Timeout', 'the caller gave the request up');
    }
  }
}

/** Undefined: the answer is final. */
function waitMsOf({ status, headers }: TransportHead): number | undefined {
  if (status !== 429) return undefined;
  const waitMs = Number(headers['retry-after']) * 1000;
  return waitMs >= 0 && waitMs <= longestWaitMs ? waitMs : undefined;
}
