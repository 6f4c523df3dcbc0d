/**
 * Adapts one forwarded SPDY connection, which consists of a data stream and an error stream, to a
 * MessageStream.
 */
import { channel, closeFrame, encodeFrame, portChannel } from '../../meta/streams/stream-channels.ts';
import { MessageListeners } from './message-listeners.ts';
import { closeCode, type MessageListener, type MessageStream } from './message-stream.ts';
import type { SpdyStream } from './spdy-stream.ts';

/**
 * On each port-forward channel, the node agent's first message starts with the port number. This is the size
 * of that number in bytes.
 */
const portBytes = 2;

export class SpdyPortConnection implements MessageStream {
  readonly #data: SpdyStream;
  readonly #error: SpdyStream;
  readonly #listeners = new MessageListeners();
  readonly #named = new Set<number>();

  constructor({ data, error }: { data: SpdyStream; error: SpdyStream }) {
    this.#data = data;
    this.#error = error;
    data.listener = {
      data: (bytes) => this.#deliver(encodeFrame(portChannel.data, bytes)),
      end: () => this.#deliver(closeFrame(portChannel.data)),
      lost: () => this.#listeners.close(closeCode.broken, ''),
    };
  }

  get isClosed(): boolean {
    return this.#listeners.isClosed;
  }

  listen(listener: MessageListener): void {
    this.#listeners.add(listener);
  }

  pause(): void {
    this.#data.pause();
  }

  resume(): void {
    this.#listeners.open();
    this.#data.resume();
  }

  send(message: Buffer, done: () => void): void {
    const number = message[0] ?? channel.close;
    if (number === channel.close && message[1] === portChannel.data) this.#data.end();
    const stream = { [portChannel.data]: this.#data, [portChannel.error]: this.#error }[number];
    const payload = message.subarray(this.#named.has(number) ? 1 : 1 + portBytes);
    this.#named.add(number);
    if (stream && payload.length > 0) stream.send(payload, done);
    else done();
  }

  close(code: number = closeCode.normal, reason = ''): void {
    // Newer kubectl versions reset the stream when a forwarded connection has finished. Do not report that
    // reset as an error, because kubectl would then stop forwarding all ports.
    if (code !== closeCode.normal && !this.isClosed)
      this.#error.send(Buffer.from(reason || 'the connection to the forwarded port was lost'), () => {});
    this.#error.end();
    this.#data.end();
    this.#listeners.close(closeCode.normal, '');
  }

  terminate(): void {
    this.#data.reset();
    this.#error.reset();
    this.#listeners.close(closeCode.broken, '');
  }

  #deliver(message: Buffer): void {
    if (!this.#listeners.message(message)) this.terminate();
  }
}
