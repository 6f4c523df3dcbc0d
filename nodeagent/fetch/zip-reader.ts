/**
 * Reads a zip archive by its directory, which stands at its end. Entries are given as those of tar archives, to be unpacked
 * with the same care.
 */
import type { FileHandle } from 'node:fs/promises';
import { createInflateRaw } from 'node:zlib';
import type { TarEntry } from '../../lib/tar/tar-reader.ts';

const endMark = 0x06054b50;
const entryMark = 0x02014b50;
const endBytes = 22;
const entryBytes = 46;
const localBytes = 30;
/** Behind the end mark may be a comment of this length. */
const maxCommentBytes = 0xffff;
/** In the place of numbers that are written elsewhere (zip64). */
const elsewhere = 0xffffffff;
const madeByUnix = 3;
const linkType = 0o12;
const directoryType = 0o04;
const encrypted = 1;

/** Throws an Error for what is no zip archive, or one of a kind that is not read. */
export async function* readZip(file: FileHandle): AsyncGenerator<TarEntry> {
  const directory = await readDirectory(file);
  for (let at = 0; at + entryBytes <= directory.length; ) {
    if (directory.readUInt32LE(at) !== entryMark) throw new Error('its directory is broken');
    const nameBytes = directory.readUInt16LE(at + 28);
    const path = directory.toString('utf8', at + entryBytes, at + entryBytes + nameBytes);
    yield await entryOf(file, path, directory.subarray(at, at + entryBytes));
    at += entryBytes + nameBytes + directory.readUInt16LE(at + 30) + directory.readUInt16LE(at + 32);
  }
}

async function readDirectory(file: FileHandle): Promise<Buffer> {
  const { size } = await file.stat();
  const tail = await read(file, Math.max(0, size - endBytes - maxCommentBytes), size);
  const mark = Buffer.alloc(4);
  mark.writeUInt32LE(endMark);
  const end = tail.lastIndexOf(mark);
  if (end < 0 || end + endBytes > tail.length) throw new Error('it is no zip archive, or cut off');
  const [bytes, offset] = [tail.readUInt32LE(end + 12), tail.readUInt32LE(end + 16)];
  if (offset === elsewhere) throw new Error('zip archives of more than 4 GiB are not read: use tar');
  return read(file, offset, offset + bytes);
}

async function entryOf(file: FileHandle, path: string, header: Buffer): Promise<TarEntry> {
  const attributes = header[5] === madeByUnix ? header.readUInt32LE(38) >>> 16 : 0;
  const type = attributes >>> 12;
  const isDirectory = path.endsWith('/') || type === directoryType;
  const entry: TarEntry = {
    path,
    type: type === linkType ? '2' : isDirectory ? '5' : '0',
    mode: attributes & 0o777 || 0o644,
    size: header.readUInt32LE(24),
    mtime: 0,
    linkPath: '',
    body: () => contentOf(file, path, header),
  };
  if (entry.type === '2') for await (const part of entry.body()) entry.linkPath += part.toString();
  return entry;
}

async function* contentOf(file: FileHandle, path: string, header: Buffer): AsyncGenerator<Buffer> {
  const [flags, method] = [header.readUInt16LE(8), header.readUInt16LE(10)];
  const [size, offset] = [header.readUInt32LE(20), header.readUInt32LE(42)];
  if (flags & encrypted) throw new Error(`${path} is encrypted`);
  if (size === elsewhere || offset === elsewhere) throw new Error(`${path} is larger than 4 GiB: use tar`);
  if (method !== 0 && method !== 8)
    throw new Error(`${path} is compressed in a way that is not read (${method})`);
  const local = await read(file, offset, offset + localBytes);
  const start = offset + localBytes + local.readUInt16LE(26) + local.readUInt16LE(28);
  if (size === 0) return;
  const packed = file.createReadStream({ start, end: start + size - 1, autoClose: false });
  yield* method === 0 ? packed : packed.pipe(createInflateRaw());
}

async function read(file: FileHandle, start: number, end: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(end - start), 0, end - start, start);
  if (bytesRead < end - start) throw new Error('it is cut off');
  return buffer;
}
