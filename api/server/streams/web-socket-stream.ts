/** Adapts a WebSocket to the MessageStream interface used by relays. */
import type { RawData, WebSocket } from 'ws';
import { type MessageForm, plainForm } from './message-forms.ts';
import type { MessageListener, MessageStream } from './message-stream.ts';

export class WebSocketStream implements MessageStream {
  readonly #socket: WebSocket;
  readonly #form: MessageForm;

  /**
   * Wraps a WebSocket as a MessageStream. The WebSocket must be open and paused. `form` translates messages
   * to and from the peer's subprotocol, for example one that uses Base64.
   */
  constructor(socket: WebSocket, form = plainForm) {
    this.#socket = socket;
    this.#form = form;
    socket.on('error', () => {});
  }

  get isClosed(): boolean {
    return this.#socket.readyState === this.#socket.CLOSED;
  }

  listen({ message, closed }: MessageListener): void {
    this.#socket.on('message', (data: RawData) => message(this.#form.decode(data as Buffer)));
    this.#socket.once('close', (code, reason) => closed(code, reason.toString()));
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  send(message: Buffer, done: () => void): void {
    const encoded = this.#form.encode(message);
    if (encoded) this.#socket.send(encoded, { binary: this.#form.isBinary }, done);
    else done();
  }

  close(code?: number, reason?: string): void {
    this.#socket.close(code, reason);
  }

  terminate(): void {
    this.#socket.terminate();
  }
}
