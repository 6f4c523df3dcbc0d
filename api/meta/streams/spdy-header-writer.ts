/**
 * Writes SPDY/3 header blocks in zlib format without compressing them, for one direction of one connection.
 * Each block is a stored deflate block followed by the empty block that ends a flush, which Go's reader waits
 * for. The zlib header precedes the first block.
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
