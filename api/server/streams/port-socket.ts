/**
 * Wraps a port-forward stream from a node agent as a socket, so that Node's HTTP client can connect to a
 * task's port.
 */
import { Duplex } from 'node:stream';
import {
  channel,
  chunkBytes,
  closeFrame,
  encodeFrame,
  portChannel,
} from '../../meta/streams/stream-channels.ts';
import { closeCode, type MessageStream } from './message-stream.ts';

/**
 * In a port-forward stream, the node agent's first message on each channel starts with a header of this
 * length. The header has one byte for the channel number and two bytes for the port number.
 */
const firstHeaderBytes = 3;

export class PortSocket extends Duplex {
  readonly #agent: MessageStream;
  #isNamed = false;

  /**
   * Wraps a port-forward stream from a node agent so that it can be used as a socket. The stream must be
   * paused when it is passed in, so that no data is lost.
   */
  constructor(agent: MessageStream) {
    super({ allowHalfOpen: true });
    this.#agent = agent;
    agent.listen({
      message: (data) => this.#take(data),
      closed: (code, reason) => {
        if (code === closeCode.normal || code === closeCode.none) this.push(null);
        else this.destroy(new Error(reason || 'the connection to the port was lost'));
      },
    });
  }

  /** Destroys the socket after pending writes are flushed, like net.Socket's method of the same name. */
  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {
    this.#agent.resume();
  }

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    let unsent = Math.ceil(bytes.length / chunkBytes);
    if (unsent === 0) done();
    for (let at = 0; at < bytes.length; at += chunkBytes)
      this.#agent.send(encodeFrame(portChannel.data, bytes.subarray(at, at + chunkBytes)), () => {
        if (--unsent === 0) done();
      });
  }

  override _final(done: () => void): void {
    this.#agent.send(closeFrame(portChannel.data), done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#agent.terminate();
    done(error);
  }

  #take(message: Buffer): void {
    if (message[0] === channel.close) this.push(null);
    if (message[0] !== portChannel.data || this.readableEnded) return;
    const bytes = message.subarray(this.#isNamed ? 1 : firstHeaderBytes);
    this.#isNamed = true;
    if (bytes.length > 0 && !this.push(bytes)) this.#agent.pause();
  }
}
