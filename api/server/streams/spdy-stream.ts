/** One bidirectional stream of a SPDY connection. Each direction closes independently. */
import { encodeData, encodeReset, encodeWindowUpdate, resetStatus } from '../../meta/streams/spdy-frames.ts';
import { SendWindow } from './spdy-window.ts';

export interface SpdyStreamListener {
  data(bytes: Buffer): void;
  /** Called when the client has finished sending. */
  end(): void;
  /** Called when the client resets the stream or the connection closes. */
  lost(): void;
}

/** The connection operations that a SpdyStream uses. */
export interface SpdyConnection {
  /** Writes bytes. Calls `done` when they have been written to the socket or the connection has closed. */
  write(bytes: Buffer, done?: () => void): void;
  /** The remaining connection-level send window, in bytes. */
  readonly sendableBytes: number;
  /** Whether the client uses flow control. If not, send windows are ignored. */
  readonly hasWindows: boolean;
  sent(bytes: number): void;
  /** Pauses or resumes a stream. The connection reads nothing while any stream is paused. */
  setPaused(stream: SpdyStream, paused: boolean): void;
  /** Removes a stream that is closed in both directions. */
  forget(stream: SpdyStream): void;
}

interface Waiting {
  bytes: Buffer;
  done: () => void;
}

const maxDataBytes = 64 * 1024;

export class SpdyStream {
  readonly id: number;
  /** The stream's headers, with lowercase names. */
  readonly headers: ReadonlyMap<string, string>;
  listener: SpdyStreamListener | undefined;
  readonly window = new SendWindow();
  readonly #connection: SpdyConnection;
  readonly #waiting: Waiting[] = [];
  #isReadClosed = false;
  #isEnding = false;
  #isWriteClosed = false;

  constructor(connection: SpdyConnection, id: number, headers: ReadonlyMap<string, string>) {
    this.#connection = connection;
    this.id = id;
    this.headers = headers;
  }

  /**
   * Queues bytes for sending. Calls `done` when they have been written to the socket or the stream has
   * closed.
   */
  send(bytes: Buffer, done: () => void): void {
    if (this.#isEnding) {
      done();
      return;
    }
    this.#waiting.push({ bytes, done });
    this.flush();
  }

  end(): void {
    this.#isEnding = true;
    this.flush();
  }

  pause(): void {
    this.#connection.setPaused(this, true);
  }

  resume(): void {
    this.#connection.setPaused(this, false);
  }

  /** Aborts the stream in both directions with RST_STREAM. */
  reset(): void {
    if (this.#isReadClosed && this.#isWriteClosed) return;
    this.#connection.write(encodeReset(this.id, resetStatus.cancel));
    this.lose();
  }

  /** The SPDY connection calls this method when it receives data for this stream from the client. */
  take(bytes: Buffer, fin: boolean): void {
    if (this.#isReadClosed) {
      this.#connection.write(encodeReset(this.id, resetStatus.streamAlreadyClosed));
      return;
    }
    if (bytes.length > 0) {
      this.#connection.write(encodeWindowUpdate(this.id, bytes.length));
      this.listener?.data(bytes);
    }
    if (!fin) return;
    this.#isReadClosed = true;
    this.listener?.end();
    this.#settle();
  }

  /** Marks the stream as aborted, after a reset or when the connection closes. */
  lose(): void {
    const wasOpen = !(this.#isReadClosed && this.#isWriteClosed);
    [this.#isReadClosed, this.#isEnding, this.#isWriteClosed] = [true, true, true];
    for (const { done } of this.#waiting.splice(0)) done();
    this.#connection.forget(this);
    if (wasOpen) this.listener?.lost();
  }

  /** Sends as much queued data as the flow control windows allow. */
  flush(): void {
    for (let first = this.#waiting[0]; first; first = this.#waiting[0]) {
      const bytes = first.bytes.subarray(0, Math.min(maxDataBytes, this.#sendableBytes));
      if (bytes.length === 0 && first.bytes.length > 0) return;
      this.window.spend(bytes.length);
      this.#connection.sent(bytes.length);
      const isWhole = bytes.length === first.bytes.length;
      this.#connection.write(encodeData(this.id, bytes), isWhole ? first.done : undefined);
      if (isWhole) this.#waiting.shift();
      else first.bytes = first.bytes.subarray(bytes.length);
    }
    if (!this.#isEnding || this.#isWriteClosed) return;
    this.#isWriteClosed = true;
    this.#connection.write(encodeData(this.id, Buffer.alloc(0), true));
    this.#settle();
  }

  get #sendableBytes(): number {
    const { hasWindows, sendableBytes } = this.#connection;
    return hasWindows ? Math.min(this.window.bytes, sendableBytes) : Number.POSITIVE_INFINITY;
  }

  #settle(): void {
    if (this.#isReadClosed && this.#isWriteClosed) this.#connection.forget(this);
  }
}
