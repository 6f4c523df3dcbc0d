/**
 * Applies HTTP/1.1 chunked encoding (RFC 9112, 7.1) to data that many responses share, such as an event batch
 * sent to a thousand watchers. The data is encoded once, so each connection writes one buffer instead of
 * four.
 */
const lineEnd = Buffer.from('\r\n');

export class SharedChunks {
  #piece: Buffer | undefined;
  #chunk: Buffer = Buffer.alloc(0);

  /**
   * Returns `piece` in chunked encoding. Only the most recent result is cached. That is enough, because the
   * same buffer is written to all responses that need it before the next buffer is encoded.
   */
  chunkOf(piece: Buffer): Buffer {
    if (piece === this.#piece) return this.#chunk;
    this.#piece = piece;
    this.#chunk = Buffer.concat([Buffer.from(`${piece.length.toString(16)}\r\n`), piece, lineEnd]);
    return this.#chunk;
  }
}
