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
   * Wraps `piece` in HTTP chunked encoding. Only the most recent result is cached. That is enough, because
   * the server sends one piece to all of its recipients before it moves on to the next piece.
   */
  chunkOf(piece: Buffer): Buffer {
    if (piece === this.#piece) return this.#chunk;
    this.#piece = piece;
    this.#chunk = Buffer.concat([Buffer.from(`${piece.length.toString(16)}\r\n`), piece, lineEnd]);
    return this.#chunk;
  }
}
