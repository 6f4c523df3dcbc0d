/**
 * One end of a WebSocket connection to a running task. The connection multiplexes several data channels. Both
 * the CLI and the node agent use this class.
 *
 * Invariant: memory use is bounded in both directions. The socket is paused when the reader falls behind.
 * `send` resolves only after the kernel has accepted the bytes.
 */
import { on } from 'node:events';
import type { WebSocket } from 'ws';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { closeFrame, decodeFrame, encodeFrame, type Frame } from '../../api/meta/streams/stream-channels.ts';
import type { Clock } from '../../lib/clock.ts';
import { keepAlive } from '../../lib/keep-alive.ts';

/**
 * Backpressure thresholds, in unread messages. The socket is paused at the high mark and resumed at the low
 * mark.
 */
const highWaterMark = 16;
const lowWaterMark = 4;
/** WebSocket close codes (RFC 6455, 7.4.1). */
const closeCode = { normal: 1000, goingAway: 1001, protocolError: 1002, internalError: 1011 } as const;
/** How long to wait for the peer's close frame before terminating the connection. */
const closeTimeoutMs = 5000;

type Messages = AsyncIterableIterator<[data: Buffer, isBinary: boolean]>;

export class ChannelSocket {
  readonly #socket: WebSocket;
  readonly #clock: Clock;
  readonly #messages: Messages;
  readonly #gone = new AbortController();

  /**
   * `socket` must be open and paused. Pausing ensures that no message is lost before this constructor adds
   * its listener.
   */
  constructor(socket: WebSocket, clock: Clock) {
    this.#socket = socket;
    this.#clock = clock;
    // Ignore socket errors here, because the `frames` iterator reports them to the caller.
    socket.on('error', () => {});
    const waterMarks = { highWaterMark, lowWaterMark };
    this.#messages = on(socket, 'message', { ...waterMarks, close: ['close'] } as object) as Messages;
    socket.once('close', () => this.#gone.abort());
    keepAlive(socket, clock);
    socket.resume();
  }

  /** An AbortSignal that fires when the connection closes, whichever side closed it. */
  get gone(): AbortSignal {
    return this.#gone.signal;
  }

  /** The negotiated subprotocol, such as `v5.channel.k8s.io`. */
  get protocol(): string {
    return this.#socket.protocol;
  }

  /**
   * Yields frames until the connection closes. Throws ApiError BadRequest for an invalid frame, and
   * ServiceUnavailable if the connection fails.
   */
  async *frames(): AsyncGenerator<Frame> {
    try {
      for await (const [data, isBinary] of this.#messages) yield decodeFrame(data, isBinary);
    } catch (error) {
      if (error instanceof ApiError) throw error;
      throw new ApiError('ServiceUnavailable', `the stream broke: ${asApiError(error).message}`, {}, error);
    }
  }

  /**
   * Sends data on a channel. If the connection is closed, the data is discarded and the promise still
   * resolves.
   */
  send(number: number, payload: Uint8Array): Promise<void> {
    return this.sendFrame(encodeFrame(number, payload));
  }

  /** Signals the end of data on a channel. Does nothing in protocol v4, which has no such signal. */
  async closeChannel(number: number): Promise<void> {
    if (this.protocol.startsWith('v5.')) await this.sendFrame(closeFrame(number));
  }

  /**
   * Closes gracefully after all data has been sent. The peer may take as long as it needs to read the data
   * and disconnect.
   */
  finish(): void {
    this.#socket.close(closeCode.normal);
    this.#socket.resume();
  }

  /** Closes the connection, forcibly after a timeout. Data in flight may be lost. */
  close(how: keyof typeof closeCode = 'normal', why = ''): void {
    this.#socket.close(closeCode[how], Buffer.from(why).subarray(0, 120).toString());
    this.#socket.resume();
    const closeTimer = this.#clock.after(closeTimeoutMs, () => this.#socket.terminate());
    this.#gone.signal.addEventListener('abort', () => closeTimer.cancel());
    if (this.#gone.signal.aborted) closeTimer.cancel();
  }

  /** Sends a frame that is already encoded. */
  sendFrame(frame: Buffer): Promise<void> {
    return new Promise((resolve) => {
      if (this.#socket.readyState !== this.#socket.OPEN) resolve();
      else this.#socket.send(frame, { binary: true }, () => resolve());
    });
  }
}
