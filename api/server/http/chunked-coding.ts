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
   * Returns `piece` as an encoded chunk. Responses that share a piece are written consecutively, so caching
   * the last chunk is enough.
   */
  chunkOf(piece: Buffer): Buffer {
    if (piece === this.#piece) return this.#chunk;
    this.#piece = piece;
    this.#chunk = Buffer.concat([Buffer.from(`${piece.length.toString(16)}\r\n`), piece, lineEnd]);
    return this.#chunk;
  }
}
