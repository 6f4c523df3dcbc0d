/**
 * A single HTTPS request and its response. Converts node:http errors to ApiErrors that indicate whether the
 * request may have taken effect.
 */
import type { ClientRequest, IncomingMessage } from 'node:http';
import { TLSSocket } from 'node:tls';
import { ApiError } from '../../api/meta/api-error.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';

/**
 * The error for a read request that failed because its keep-alive connection had been closed. The request is
 * safe to retry.
 */
export class DeadConnection extends ApiError {}

/** The error for a request that was sent but whose response was lost. The request may have taken effect. */
export class ResponseLost extends ApiError {}

/**
 * The error for requests that the client gave up on because their API server seems to be frozen. The client
 * detects this by sending `GET /livez` to a silent server and getting no response in time.
 */
export class ServerUnresponsive extends Error {}

export interface ExchangeOptions {
  body?: string | Buffer | undefined;
  signal?: AbortSignal | undefined;
  deadlineMs: number;
  clock: Clock;
}

export class HttpsExchange {
  /**
   * Resolves when the response headers arrive. If this promise rejects, pass the error to the `explain`
   * method to convert it to an ApiError.
   */
  readonly head: Promise<IncomingMessage>;
  readonly #outgoing: ClientRequest;
  readonly #signal: AbortSignal | undefined;
  readonly #deadline: Timer;
  /** Whether the connection was established, in which case the server may have received the request. */
  #sent = false;
  /** The expiry date of the server's certificate, for error messages. */
  #serverUntil = '';
  /**
   * Why the client aborted the request. This error is reported in place of the generic error from node:http.
   */
  #gaveUp: ApiError | undefined;

  constructor(outgoing: ClientRequest, { body, signal, deadlineMs, clock }: ExchangeOptions) {
    this.#outgoing = outgoing;
    this.#signal = signal;
    this.#deadline = clock.after(deadlineMs, () =>
      this.#giveUp(`no response from ${outgoing.host} in ${deadlineMs} ms`),
    );
    signal?.addEventListener('abort', this.#onAbort, { once: true });
    outgoing.once('socket', (socket) => {
      if (outgoing.reusedSocket || !socket.connecting) this.#sent = true;
      else socket.once('secureConnect', () => (this.#sent = true));
      // Read the server's certificate before Node.js verifies it. If verification fails, the certificate can
      // no longer be read from the socket.
      if (socket instanceof TLSSocket && socket.connecting)
        socket.prependOnceListener('secure', () => {
          this.#serverUntil = socket.getPeerCertificate().valid_to ?? '';
        });
    });
    this.head = new Promise((resolve, reject) => {
      outgoing.once('response', resolve);
      // Keep this listener attached: the connection can also fail after the response, and an unhandled error
      // would crash the process.
      outgoing.on('error', reject);
    });
    outgoing.end(body);
  }

  /** Cancels the timeout, so that the response body can stream indefinitely. */
  cancelDeadline(): void {
    this.#deadline.cancel();
  }

  /** Cancels the timer and removes the abort listener. Call this when the request is finished. */
  release(): void {
    this.#deadline.cancel();
    this.#signal?.removeEventListener('abort', this.#onAbort);
  }

  /** Closes the connection and discards any unread data. */
  destroy(): void {
    this.#outgoing.destroy();
  }

  explain(error: unknown): ApiError {
    if (this.#gaveUp) return this.#gaveUp;
    if (error instanceof ApiError) return error;
    const { host, reusedSocket } = this.#outgoing;
    const reads = this.#reads;
    const code = codeOf(error);
    const why = code === 'CERT_HAS_EXPIRED' ? this.#expired() : messageOf(error);
    const message = `cannot reach ${host}: ${why}`;
    if (reads && reusedSocket && (code === 'ECONNRESET' || code === 'EPIPE')) {
      return new DeadConnection('ServiceUnavailable', message, {}, error);
    }
    if (reads || !this.#sent) return new ApiError('ServiceUnavailable', message, {}, error);
    return new ResponseLost(
      'Timeout',
      `the connection to ${host} was lost before the response arrived (${code}); the request may have taken effect`,
      {},
      error,
    );
  }

  #expired(): string {
    const untilMs = Date.parse(this.#serverUntil);
    return `the server's certificate expired${untilMs ? ` on ${timestamp(untilMs)}` : ''}`;
  }

  get #reads(): boolean {
    return this.#outgoing.method === 'GET' || this.#outgoing.method === 'HEAD';
  }

  readonly #onAbort = (): void => {
    const reason: unknown = this.#signal?.reason;
    if (!(reason instanceof ServerUnresponsive)) this.#giveUp('the request was canceled');
    else if (this.#reads || !this.#sent) this.#end(new ApiError('ServiceUnavailable', reason.message));
    else this.#end(new ResponseLost('Timeout', `${reason.message}; the request may have taken effect`));
  };

  #giveUp(why: string): void {
    this.#end(new ApiError('Timeout', why));
  }

  #end(why: ApiError): void {
    this.#gaveUp = why;
    this.#outgoing.destroy(why);
  }
}

function codeOf(error: unknown): string {
  const code = error instanceof Error ? (error as NodeJS.ErrnoException).code : undefined;
  return code ?? 'unknown';
}
