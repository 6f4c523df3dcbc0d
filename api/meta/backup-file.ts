/**
 * The backup file format: the contents of a cluster's store at one revision, as gzip-compressed JSON lines.
 *
 *   {"format":"gantry-backup","version":1,"cluster":"<uid>","time":"…","revision":42}
 *   ["/registry/gantry.dev/jobs/default/web","{…}"]   one per key, in order; binary values add "base64"
 *   {"entries":1,"sha256":"…"}                        the checksum of all preceding bytes
 *
 * Invariant: a file is rejected if its last line is missing or its checksum does not match.
 */
import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { pipeline, Readable } from 'node:stream';
import { createGzip } from 'node:zlib';
import { decompress } from '../../lib/bounded-decompression.ts';
import { hasCode } from '../../lib/errors.ts';
import { tryParseJson } from '../../lib/json.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { ApiError } from './api-error.ts';

const format = 'gantry-backup';
const formatVersion = 1;
const newline = 0x0a;
/** The maximum uncompressed size of a backup, far above the size limit of the store. */
const maxTextBytes = 4 * 1024 ** 3 - 1;

export type BackupHead = {
  /** Identifies the cluster by the UID of its `kube-system` namespace. */
  cluster: string;
  /** When the backup was taken, in RFC 3339 format. */
  time: string;
  revision: number;
};

export interface BackupEntry {
  key: string;
  value: Buffer;
}

export interface Backup extends BackupHead {
  entries: BackupEntry[];
}

/**
 * Streams the bytes of a backup file. If `entries` throws, the stream fails with that error and its output is
 * not a valid backup.
 */
export function writeBackup(head: BackupHead, entries: AsyncIterable<BackupEntry>): AsyncIterable<Buffer> {
  const gzip = createGzip();
  pipeline(Readable.from(linesOf(head, entries)), gzip, () => {
    // Ignore errors here, because the consumer of the returned stream receives them.
  });
  return gzip;
}

async function* linesOf(head: BackupHead, entries: AsyncIterable<BackupEntry>): AsyncGenerator<Buffer> {
  const sum = createHash('sha256');
  let count = 0;
  const line = (value: unknown): Buffer => Buffer.from(`${JSON.stringify(value)}\n`);
  const summed = (value: unknown): Buffer => {
    const bytes = line(value);
    sum.update(bytes);
    return bytes;
  };
  yield summed({ format, version: formatVersion, ...head });
  for await (const { key, value } of entries) {
    count++;
    yield summed(isUtf8(value) ? [key, value.toString()] : [key, value.toString('base64'), 'base64']);
  }
  yield line({ entries: count, sha256: sum.digest('hex') });
}

/**
 * Parses a backup file. Throws ApiError BadRequest if it is incomplete, corrupt or in an unsupported format
 * version.
 */
export async function readBackup(file: Buffer): Promise<Backup> {
  const text = await textOf(file);
  const lastAt = text.lastIndexOf(newline, text.length - 2) + 1;
  const [headEnd, last] = [text.indexOf(newline), parsed(text.subarray(lastAt))];
  const head = parsed(text.subarray(0, Math.max(0, headEnd)));
  if (head['format'] !== format) throw invalidBackup('it was not written by gantry backup');
  if (head['version'] !== formatVersion)
    throw invalidBackup(
      `it has format version ${head['version']}, but this build of Gantry supports only version ${formatVersion}`,
    );
  const body = text.subarray(0, lastAt);
  if (last['sha256'] === undefined) throw invalidBackup('it is truncated');
  if (last['sha256'] !== sha256Hex(body))
    throw invalidBackup('its checksum does not match, so it was modified or corrupted');
  const { cluster, time, revision } = head as BackupHead;
  return { cluster, time, revision, entries: [...entriesIn(body, headEnd + 1)] };
}

function* entriesIn(text: Buffer, from: number): Generator<BackupEntry> {
  for (let start = from; start < text.length;) {
    const end = text.indexOf(newline, start);
    const [key, value, encoding = 'utf8'] = JSON.parse(text.toString('utf8', start, end)) as [
      string,
      string,
      BufferEncoding?,
    ];
    yield { key, value: Buffer.from(value, encoding) };
    start = end + 1;
  }
}

async function textOf(file: Buffer): Promise<Buffer> {
  if (file[0] !== 0x1f || file[1] !== 0x8b) throw invalidBackup('it was not written by gantry backup');
  try {
    return await decompress('gunzip', file, { maxBytes: maxTextBytes });
  } catch (error) {
    const isCut = hasCode(error, 'Z_BUF_ERROR');
    throw invalidBackup(isCut ? 'it is truncated' : `it is damaged (${(error as Error).message})`, error);
  }
}

/** Parses a JSON line, returning an empty object if it is invalid. */
function parsed(line: Buffer): Record<string, unknown> {
  return tryParseJson<Record<string, unknown>>(line) ?? {};
}

function invalidBackup(why: string, cause?: unknown): ApiError {
  return new ApiError('BadRequest', `the file is not a valid backup: ${why}`, {}, cause);
}
