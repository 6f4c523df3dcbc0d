/**
 * Detects a file's compression by its magic bytes, because file names and media types are sometimes wrong.
 */
import { createReadStream } from 'node:fs';
import { ApiError } from '../../api/meta/api-error.ts';
import { boundedOutput, gunzipStream } from '../../lib/bounded-decompression.ts';
import { readAll } from '../../lib/read-all.ts';
import { toolOptions } from '../command.ts';

const magics = {
  gzip: '1f8b',
  zstd: '28b52ffd',
  xz: 'fd377a585a00',
  bzip2: '425a68',
} as const;

/** Each chunk costs a round trip through the thread pool, so Node's default sizes are slow. */
const chunkBytes = 512 * 1024;

export type Compression = keyof typeof magics;

/** Returns the file's compression format, or undefined if it is not compressed. */
export async function compressionOf(path: string): Promise<Compression | undefined> {
  const start = (await readAll(createReadStream(path, { end: 7 }))).toString('hex');
  return (Object.keys(magics) as Compression[]).find((form) => start.startsWith(magics[form]));
}

/**
 * Streams the decompressed contents of a file. Throws if the file is corrupt, and InputLimitError beyond `maxBytes`.
 * The default is twice the size of the largest image, and bounds the data that follows the last entry of a layer.
 */
export async function* decompressedBytes(path: string, maxBytes = 128 * 1024 ** 3): AsyncGenerator<Buffer> {
  const compression = await compressionOf(path);
  const read = (): AsyncIterable<Buffer> => createReadStream(path, { highWaterMark: chunkBytes });
  if (compression === undefined) yield* read();
  else if (compression === 'gzip') yield* gunzipStream(read(), { maxBytes, chunkSize: chunkBytes });
  else yield* boundedOutput(unpackedBy(compression, path), maxBytes);
}

/**
 * Decompresses a file with an external tool. This is for the compression formats that the oldest supported
 * Node.js version cannot decompress itself.
 */
async function* unpackedBy(tool: Compression, path: string): AsyncGenerator<Buffer> {
  const { execa } = await import('execa');
  const child = execa(tool, ['-dc', '--', path], {
    ...toolOptions,
    stdio: ['ignore', 'pipe', 'ignore'],
    buffer: false,
  });
  try {
    yield* child.stdout;
    const { exitCode } = await child;
    if (exitCode !== 0)
      throw new ApiError(
        'BadRequest',
        `decompression failed: the file is corrupt, or ${tool} is not installed on the node`,
      );
  } finally {
    child.kill('SIGKILL');
  }
}
