/**
 * Multiplexes the connections to several ports of a task onto one stream. This is needed because Kubernetes
 * WebSocket clients request all forwarded ports in a single request. The first port uses channels 0 and 1,
 * the second uses 2 and 3, and so on.
 */
import { channel } from '../../meta/streams/stream-channels.ts';
import { closeCode, type MessageListener, type MessageStream } from './message-stream.ts';

const channelsPerPort = 2;

export class JoinedPorts implements MessageStream {
  readonly #ports: readonly MessageStream[];

  /**
   * `ports` holds one paused stream per forwarded port, in the order in which the client listed the ports.
   */
  constructor(ports: readonly MessageStream[]) {
    this.#ports = ports;
  }

  get isClosed(): boolean {
    return this.#ports.every((port) => port.isClosed);
  }

  /**
   * Adds a listener for the messages of all forwarded ports. The listener's `closed` callback runs when the
   * connections to all ports have closed, or as soon as one of them fails.
   */
  listen(listener: MessageListener): void {
    let open = this.#ports.length;
    const closed = (code: number, reason: string): void => {
      open = code === closeCode.broken ? Math.min(open, 1) - 1 : open - 1;
      if (open === 0) listener.closed(code, reason);
    };
    for (const [index, port] of this.#ports.entries())
      port.listen({
        message: (data) => listener.message(moved(data, index * channelsPerPort)),
        closed,
      });
  }

  pause(): void {
    for (const port of this.#ports) port.pause();
  }

  resume(): void {
    for (const port of this.#ports) port.resume();
  }

  send(message: Buffer, done: () => void): void {
    const number = (message[0] === channel.close ? message[1] : message[0]) ?? 0;
    const index = Math.floor(number / channelsPerPort);
    const port = this.#ports[index];
    if (port) port.send(moved(message, -index * channelsPerPort), done);
    else done();
  }

  close(code?: number, reason?: string): void {
    for (const port of this.#ports) port.close(code, reason);
  }

  terminate(): void {
    for (const port of this.#ports) port.terminate();
  }
}

/** Returns the stream message with its channel number increased by the amount `by`. */
function moved(message: Buffer, by: number): Buffer {
  if (by === 0 || message.length === 0) return message;
  const copy = Buffer.from(message);
  const at = message[0] === channel.close ? 1 : 0;
  copy[at] = (copy[at] ?? 0) + by;
  return copy;
}
