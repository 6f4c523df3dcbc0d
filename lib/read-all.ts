/**
 * Reads a stream of bytes to its end. Unlike `buffer` of node:stream/consumers, it makes no extra copy in a
 * Blob. `onChunk` receives the length of each chunk, and may throw to end the read.
 */
export async function readAll(
  chunks: AsyncIterable<Buffer>,
  onChunk?: (length: number) => void,
): Promise<Buffer> {
  const all: Buffer[] = [];
  for await (const chunk of chunks) {
    onChunk?.(chunk.length);
    all.push(chunk);
  }
  return Buffer.concat(all);
}

/** Reads a stream to its end. Throws the result of `tooLarge` as soon as the stream exceeds `maxBytes`. */
export function readBounded(
  chunks: AsyncIterable<Buffer>,
  maxBytes: number,
  tooLarge: () => Error,
): Promise<Buffer> {
  let bytes = 0;
  return readAll(chunks, (length) => {
    bytes += length;
    if (bytes > maxBytes) throw tooLarge();
  });
}

/** Returns the first `maxBytes` of a stream, and destroys the stream if it is longer. */
export async function readUpTo(chunks: AsyncIterable<Buffer>, maxBytes: number): Promise<Buffer> {
  const all: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    all.push(chunk);
    bytes += chunk.length;
    if (bytes >= maxBytes) break;
  }
  return Buffer.concat(all).subarray(0, maxBytes);
}
