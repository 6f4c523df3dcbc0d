/**
 * The server side of a SPDY/3.1 connection. It accepts streams opened by the client and transfers their data.
 *
 * kubectl's SPDY library ignores flow control windows and sends as fast as it can. The server therefore
 * applies backpressure by not reading from the socket. The server also tracks its own send windows, but obeys
 * them only if the client uses flow control.
 *
 * Invariant: memory use is bounded, and no client input causes an uncaught exception.
 */
import type { Duplex } from 'node:stream';
import type { Clock, Timer } from '../../../lib/clock.ts';
import {
  encodeGoAway,
  encodePing,
  encodeReset,
  encodeSynReply,
  encodeWindowUpdate,
  goAwayStatus,
  resetStatus,
  type SpdyFrame,
  SpdyFrames,
  spdyProtocolError,
} from '../../meta/streams/spdy-frames.ts';
import { SpdyHeaderWriter } from '../../meta/streams/spdy-header-writer.ts';
import { HeaderReader } from './spdy-headers.ts';
import { type SpdyConnection, SpdyStream } from './spdy-stream.ts';
import { initialWindowBytes, SendWindow } from './spdy-window.ts';

export interface SpdySessionOptions {
  clock: Clock;
  maxStreams: number;
  /**
   * Called when the client opens a stream. To receive all of the stream's data, the callback must attach a
   * listener before it returns. The callback returns false to reject the stream.
   */
  onStream(stream: SpdyStream): boolean;
}

const pingMs = 5000;
const closeTimeoutMs = 5000;
/**
 * The session stops reading from the client while more than this many bytes are waiting to be sent. Otherwise
 * a flood of pings could make the server queue an unlimited number of replies.
 */
const maxUnsentBytes = 4 * 1024 * 1024;

export class SpdySession implements SpdyConnection {
  readonly #socket: Duplex;
  readonly #options: SpdySessionOptions;
  readonly #frames = new SpdyFrames();
  readonly #headers = new HeaderReader();
  readonly #replies = new SpdyHeaderWriter();
  readonly #streams = new Map<number, SpdyStream>();
  /** The streams whose consumers have requested a pause. */
  readonly #paused = new Set<SpdyStream>();
  readonly #window = new SendWindow();
  #hasWindows = false;
  #resumeReading: () => void = () => {};
  #lastStreamId = 0;
  #pingId = 0;
  #initialWindowBytes = initialWindowBytes;
  #ping: Timer | undefined;
  #isEnding = false;

  constructor(socket: Duplex, options: SpdySessionOptions) {
    this.#socket = socket;
    this.#options = options;
    socket.on('error', () => {});
    for (const event of ['drain', 'close']) socket.on(event, () => this.#resumeReading());
  }

  /** Resolves when the connection is closed; never rejects. */
  async serve(): Promise<void> {
    this.#keepAlive();
    const closed = new Promise<void>((resolve) => {
      if (this.#socket.destroyed) resolve();
      else this.#socket.once('close', () => resolve());
    });
    try {
      for await (const chunk of this.#socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
        for (const frame of this.#frames.push(chunk)) this.#take(frame);
        await this.#waitUntilReadable();
      }
    } catch {
      if (!this.#socket.destroyed) this.#goAway(goAwayStatus.protocolError);
    }
    this.#lose();
    this.#ping?.cancel();
    // Flush pending writes, but destroy the socket if the client does not read them in time.
    const closeTimer = this.#options.clock.after(closeTimeoutMs, () => this.#socket.destroy());
    this.#socket.end(() => this.#socket.destroy());
    await closed;
    closeTimer.cancel();
  }

  /** Closes the connection gracefully after flushing pending writes. */
  end(): void {
    if (!this.#isEnding && !this.#socket.destroyed) this.#goAway(goAwayStatus.ok);
    this.#isEnding = true;
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  write(bytes: Buffer, done?: () => void): void {
    if (this.#socket.destroyed || this.#socket.writableEnded) done?.();
    else this.#socket.write(bytes, () => done?.());
  }

  get hasWindows(): boolean {
    return this.#hasWindows;
  }

  get sendableBytes(): number {
    return this.#window.bytes;
  }

  sent(bytes: number): void {
    this.#window.spend(bytes);
  }

  setPaused(stream: SpdyStream, paused: boolean): void {
    if (paused) this.#paused.add(stream);
    else this.#paused.delete(stream);
    this.#resumeReading();
  }

  forget(stream: SpdyStream): void {
    this.#streams.delete(stream.id);
    this.setPaused(stream, false);
  }

  #take(frame: SpdyFrame): void {
    switch (frame.type) {
      case 'syn-stream':
        this.#open(frame);
        break;
      case 'syn-reply':
        throw spdyProtocolError(
          'the client sent an unexpected SYN_REPLY frame; only the server may send one',
        );
      case 'headers':
        // The headers are unused, but must be decoded to keep the compression context in sync.
        this.#headers.read(frame.headerBlock);
        break;
      case 'data':
        this.#data(frame);
        break;
      case 'rst-stream':
        this.#streams.get(frame.streamId)?.lose();
        break;
      case 'settings':
        if (frame.initialWindowBytes !== undefined) this.#setInitialWindow(frame.initialWindowBytes);
        break;
      case 'window-update':
        this.#widen(frame);
        break;
      case 'ping':
        // Odd IDs are client pings, which must be echoed. Even IDs are replies to the server's pings.
        if (frame.id % 2 === 1) this.write(encodePing(frame.id));
        break;
      case 'goaway':
        this.#isEnding = true;
    }
  }

  #open({ streamId, fin, headerBlock }: Extract<SpdyFrame, { type: 'syn-stream' }>): void {
    const headers = this.#headers.read(headerBlock);
    if (streamId % 2 === 0 || streamId <= this.#lastStreamId)
      throw spdyProtocolError(`stream ID ${streamId} is invalid: IDs must be odd and increasing`);
    this.#lastStreamId = streamId;
    const stream = new SpdyStream(this, streamId, headers);
    stream.window.widen(this.#initialWindowBytes - initialWindowBytes);
    const hasCapacity = !this.#isEnding && this.#streams.size < this.#options.maxStreams;
    if (!hasCapacity || !this.#options.onStream(stream)) {
      this.write(encodeReset(streamId, resetStatus.refusedStream));
      return;
    }
    this.#streams.set(streamId, stream);
    this.write(encodeSynReply(streamId, this.#replies.block({})));
    if (fin) stream.take(Buffer.alloc(0), true);
  }

  /**
   * Handles a DATA frame. Immediately sends a window update for the received bytes, so the connection's flow
   * control window never limits the client. The server slows a client down by pausing reads from the socket
   * instead.
   */
  #data({ streamId, data, fin }: Extract<SpdyFrame, { type: 'data' }>): void {
    if (data.length > 0) this.write(encodeWindowUpdate(0, data.length));
    const stream = this.#streams.get(streamId);
    if (stream) stream.take(data, fin);
    else this.write(encodeReset(streamId, resetStatus.invalidStream));
  }

  /** Changes the initial window size for future streams, and adjusts open streams by the difference. */
  #setInitialWindow(bytes: number): void {
    const more = bytes - this.#initialWindowBytes;
    this.#initialWindowBytes = bytes;
    this.#hasWindows = true;
    for (const stream of this.#streams.values()) stream.window.widen(more);
    this.#flush();
  }

  #widen({ streamId, bytes }: Extract<SpdyFrame, { type: 'window-update' }>): void {
    const window = streamId === 0 ? this.#window : this.#streams.get(streamId)?.window;
    window?.widen(bytes);
    this.#hasWindows = true;
    this.#flush();
  }

  #flush(): void {
    for (const stream of [...this.#streams.values()]) stream.flush();
  }

  /** Waits until no stream is paused and the write buffer is below its limit. */
  async #waitUntilReadable(): Promise<void> {
    const socket = this.#socket;
    while (!socket.destroyed && (this.#paused.size > 0 || socket.writableLength > maxUnsentBytes))
      await new Promise<void>((resolve) => {
        this.#resumeReading = resolve;
      });
  }

  #lose(): void {
    for (const stream of [...this.#streams.values()]) stream.lose();
  }

  #goAway(status: number): void {
    this.write(encodeGoAway(this.#lastStreamId, status));
  }

  /** Sends periodic pings, because only a write detects a dead client on an idle connection. */
  #keepAlive(): void {
    this.#ping = this.#options.clock.after(pingMs, () => {
      this.#pingId += 2;
      this.write(encodePing(this.#pingId));
      if (!this.#socket.destroyed) this.#keepAlive();
    });
  }
}
