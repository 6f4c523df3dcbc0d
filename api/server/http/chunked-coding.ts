/**
 * Applies HTTP/1.1 chunked encoding (RFC 9112, 7.1) to data that many responses share, such as an event batch
 * that is sent to a thousand watchers. The data is encoded once, into a single buffer. Each connection then
 * writes that one buffer, instead of the four separate parts of a chunk.
 */
const lineEnd = Buffer.from('\r\n');

export class SharedChunks {
  #piece: Buffer | undefined;
  #chunk: Buffer = Buffer.alloc(0);

  /**
   * Returns `piece`, such as a batch of watch events, framed as one HTTP chunk. The server sends the same
   * buffer to many watchers, so the result is cached. Caching only the last result is enough, because the
   * server writes one buffer to all watchers before it starts on the next.
   */
  chunkOf(piece: Buffer): Buffer {
    if (piece === this.#piece) return this.#chunk;
    this.#piece = piece;
    this.#chunk = Buffer.concat([Buffer.from(`${piece.length.toString(16)}\r\n`), piece, lineEnd]);
    return this.#chunk;
  }
}
