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
