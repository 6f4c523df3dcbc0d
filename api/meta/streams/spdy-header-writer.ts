/**
 * Writes SPDY/3 header blocks in zlib format, but without compressing them. One writer serves one direction
 * of one connection.
 *
 * The output starts with the zlib header. Each header block is then written as an uncompressed ("stored")
 * deflate block. An empty deflate block follows, which marks the end of a flush; Go's reader waits for that
 * marker. A header block has this layout, with sizes in bits:
 *
 *   count 32  ( length 32  name  length 32  value ) × count
 */
export class SpdyHeaderWriter {
  #isFirst = true;

  /** Encodes one header block. Header names must be lower case. */
  block(headers: Record<string, string>): Buffer {
    const entries = Object.entries(headers);
    const texts = entries.flat().map((text) => Buffer.concat([number(text.length), Buffer.from(text)]));
    const plain = Buffer.concat([number(entries.length), ...texts]);
    const stored = Buffer.alloc(5);
    stored.writeUInt16LE(plain.length, 1);
    stored.writeUInt16LE(~plain.length & 0xffff, 3);
    const head = this.#isFirst ? Buffer.from([0x78, 0x01]) : Buffer.alloc(0);
    this.#isFirst = false;
    return Buffer.concat([head, stored, plain, Buffer.from([0, 0, 0, 0xff, 0xff])]);
  }
}

function number(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
