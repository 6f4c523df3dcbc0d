/** Writes a response body with backpressure, and disconnects a client that stops reading. */
import type { ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';
import type { Clock } from '../../../lib/clock.ts';
import { DroppedConnection } from '../../meta/dropped-connection.ts';
import type { SharedChunks } from './chunked-coding.ts';

export interface WriterOptions {
  clock: Clock;
  chunks: SharedChunks;
  /** How long the client may stop reading before it is disconnected, in milliseconds. */
  readMs: number;
}

export class ResponseWriter {
  readonly response: ServerResponse;
  readonly #options: WriterOptions;

  constructor(response: ServerResponse, options: WriterOptions) {
    this.response = response;
    this.#options = options;
  }

  /**
   * Writes one piece of the body. Resolves when the write buffer has drained or the client has disconnected.
   * The headers must already have been sent.
   */
  write(piece: Buffer): Promise<void> | void {
    const { response } = this;
    const { socket } = response;
    const { chunks } = this.#options;
    // Normally, write the already encoded HTTP chunk directly to the socket. Write through Node's response
    // object instead in two cases: if the response has no socket yet (pipelining), or if it does not use
    // chunked encoding (HTTP/1.0).
    const direct = socket && response.chunkedEncoding && piece.length > 0;
    const target = direct ? socket : response;
    if (direct ? socket.write(chunks.chunkOf(piece)) : response.write(piece)) return;
    return drained(target, response, this.#options);
  }
}

/** Resolves when `target` has drained or `response` has closed. Destroys the response after `readMs`. */
export function drained(
  target: Writable,
  response: Writable,
  { clock, readMs }: Pick<WriterOptions, 'clock' | 'readMs'>,
): Promise<void> {
  return new Promise((resolve) => {
    // Without an error, an HTTP/2 stream would seem to end normally.
    const readTimeout = clock.after(readMs, () =>
      response.destroy(
        new DroppedConnection('read_timeout', `the client read nothing for ${readMs / 1000} s`),
      ),
    );
    const done = (): void => {
      readTimeout.cancel();
      target.off('drain', done);
      response.off('close', done);
      resolve();
    };
    target.once('drain', done);
    response.once('close', done);
  });
}
