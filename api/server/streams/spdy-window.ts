/**
 * The SPDY/3.1 send window of a stream or connection: the number of bytes that the server may still send. The
 * window is enforced only after the client has sent a flow control frame. kubectl's SPDY library never sends
 * such frames, so enforcing the window would stall its streams forever.
 */

/** The initial window size of a stream (SPDY/3.1, section 2.6.8). */
export const initialWindowBytes = 64 * 1024;

export class SendWindow {
  #bytes = initialWindowBytes;

  get bytes(): number {
    return Math.max(0, this.#bytes);
  }

  spend(bytes: number): void {
    this.#bytes -= bytes;
  }

  widen(bytes: number): void {
    this.#bytes += bytes;
  }
}
