/**
 * The SPDY/3.1 send window of a stream or connection. It is enforced only after the client has sent a flow
 * control frame. kubectl's library never does, and would otherwise stall forever.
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
