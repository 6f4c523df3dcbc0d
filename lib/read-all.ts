/**
 * Reads a stream of bytes to its end. Unlike `buffer` of node:stream/consumers, it makes no extra copy in a
 * Blob.
 */
export async function readAll(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  const all: Buffer[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}
