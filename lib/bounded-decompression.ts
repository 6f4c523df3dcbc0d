/**
 * The half of the bounded reader (bounded-reader.ts) that needs Node.js. Every function throws InputLimitError as
 * soon as the output exceeds `maxBytes`, and zlib's error if the input is damaged.
 */
import { pipeline, Readable } from 'node:stream';
import { promisify } from 'node:util';
import zlib, { type ZlibOptions } from 'node:zlib';
import { InputLimitError } from './bounded-reader.ts';
import { hasCode } from './errors.ts';

type Method = 'gunzip' | 'inflateRaw' | 'brotliDecompress';
type Options = ZlibOptions & { maxBytes: number };

/** The limit for records that Gantry itself compressed, far above the size of any. */
export const storedRecord: Options = { maxBytes: 256 * 1024 ** 2 };

export async function decompress(method: Method, input: Buffer, { maxBytes }: Options): Promise<Buffer> {
  try {
    return await promisify<Buffer, ZlibOptions, Buffer>(zlib[method])(input, { maxOutputLength: maxBytes });
  } catch (error) {
    throw hasCode(error, 'ERR_BUFFER_TOO_LARGE') ? tooLarge(maxBytes) : error;
  }
}

export function decompressSync(method: Method, input: Buffer, { maxBytes, ...options }: Options): Buffer {
  try {
    return zlib[`${method}Sync`](input, { ...options, maxOutputLength: maxBytes });
  } catch (error) {
    throw hasCode(error, 'ERR_BUFFER_TOO_LARGE') ? tooLarge(maxBytes) : error;
  }
}

export async function* gunzipStream(
  input: Iterable<Buffer> | AsyncIterable<Buffer>,
  { maxBytes, ...options }: Options,
): AsyncGenerator<Buffer> {
  const source = input instanceof Readable ? input : Readable.from(input);
  // An error of the pipeline also fails the read of its last stream.
  const output = pipeline(source, zlib.createGunzip(options), () => {});
  yield* boundedOutput(output, maxBytes);
}

/** Passes on the output of a decompressor, such as an external program. */
export async function* boundedOutput(
  chunks: AsyncIterable<Buffer>,
  maxBytes: number,
): AsyncGenerator<Buffer> {
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > maxBytes) throw tooLarge(maxBytes);
    yield chunk;
  }
}

function tooLarge(maxBytes: number): InputLimitError {
  return new InputLimitError(`it decompresses to more than ${maxBytes} bytes`);
}
