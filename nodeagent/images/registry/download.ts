/**
 * Downloads a blob to a file, resuming after connection failures, even across pulls. There is no overall
 * timeout: the download fails only after several consecutive attempts make no progress.
 */
import { createHash, type Hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { type FileHandle, open, rm, stat } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import { hasCode } from '../../../lib/errors.ts';
import type { Descriptor } from '../image-manifest.ts';

export interface Download {
  /**
   * The file to write. If the file already has content, that content is treated as the first part of the
   * blob, and the download resumes after it.
   */
  path: string;
  signal: AbortSignal;
  /** Called with the total number of bytes downloaded so far. */
  onBytes?: (bytes: number) => void;
  /** The number of consecutive attempts without progress after which the download fails. Defaults to 3. */
  tries?: number;
}

/**
 * Requests the blob from a byte offset. A server without range support returns the whole blob with status
 * 200.
 */
export type OpenBlob = (offset: number) => Promise<IncomingMessage>;

/**
 * Downloads a blob and verifies its digest. On a mismatch, deletes the file and throws ApiError BadRequest.
 */
export async function downloadBlob(
  openBlob: OpenBlob,
  blob: Pick<Descriptor, 'digest' | 'size'>,
  download: Download,
): Promise<void> {
  const hash = createHash('sha256');
  const bytes = await hashPart(download.path, hash, blob.size);
  download.onBytes?.(bytes);
  const file = await open(download.path, bytes > 0 ? 'a' : 'w', 0o600);
  try {
    await takeAll(openBlob, { blob, file, hash, bytes }, download);
    if (`sha256:${hash.digest('hex')}` !== blob.digest) throw wrongBlob(blob, 'does not match its digest');
  } catch (error) {
    if (hasReason(error, 'BadRequest')) await rm(download.path, { force: true });
    throw error;
  } finally {
    await file.close();
  }
}

/** The state of a partially downloaded blob. */
interface Part {
  blob: Pick<Descriptor, 'digest' | 'size'>;
  file: FileHandle;
  hash: Hash;
  bytes: number;
}

async function takeAll(
  openBlob: OpenBlob,
  part: Part,
  { signal, onBytes, tries = 3 }: Download,
): Promise<void> {
  const { size } = part.blob;
  let problem: unknown;
  for (let failures = 0; part.bytes < size;) {
    const before = part.bytes;
    try {
      await take(await openBlob(before), part, onBytes);
      // The response ended before the whole blob arrived. Remember this error, because it is more informative
      // than errors from later retries.
      problem = wrongBlob(part.blob, `ended after ${part.bytes} of ${size} bytes`);
    } catch (error) {
      signal.throwIfAborted();
      if (!isTransient(error)) throw error;
      problem ??= error;
    }
    failures = part.bytes > before ? 0 : failures + 1;
    if (failures >= tries) throw problem;
  }
}

async function take(answer: IncomingMessage, part: Part, onBytes: Download['onBytes']): Promise<void> {
  let skip = answer.statusCode === 206 ? 0 : part.bytes;
  for await (const chunk of answer as AsyncIterable<Buffer>) {
    const more = chunk.subarray(Math.min(skip, chunk.length));
    skip -= chunk.length - more.length;
    if (part.bytes + more.length > part.blob.size)
      throw wrongBlob(part.blob, `is longer than the ${part.blob.size} bytes declared in the manifest`);
    await part.file.appendFile(more);
    part.hash.update(more);
    part.bytes += more.length;
    onBytes?.(part.bytes);
  }
}

/**
 * Reports whether an error is transient: a network failure or an unavailable server, but not a disk error.
 */
function isTransient(error: unknown): boolean {
  const networkErrorCodes = ['ECONNRESET', 'ETIMEDOUT', 'EPIPE', 'ERR_STREAM_PREMATURE_CLOSE'];
  return hasReason(error, 'ServiceUnavailable') || hasCode(error, ...networkErrorCodes);
}

async function hashPart(path: string, hash: Hash, size: number): Promise<number> {
  const found = await stat(path).catch(() => undefined);
  if (!found || found.size > size) return 0;
  for await (const chunk of createReadStream(path)) hash.update(chunk);
  return found.size;
}

function wrongBlob({ digest }: Pick<Descriptor, 'digest'>, problem: string): ApiError {
  return new ApiError('BadRequest', `corrupt blob: ${digest.slice(0, 19)} ${problem}`);
}
