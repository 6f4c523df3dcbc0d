/**
 * Packs a directory's files into Upload objects, each named after its content.
 *
 * The archive is cut at places that depend only on the nearby files, and each part is compressed on its own.
 * A change to one file therefore changes few parts, and the next run sends only those.
 */
import { constants } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { pack } from 'tar-stream';
import { maxPartBytes } from '../../api/kinds/tasks/upload-volume.ts';
import { isWindows } from '../../lib/platform.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { type ProjectEntry, type ProjectFiles, unreadable } from './project-files.ts';

export type UploadPart = { name: string; data: Buffer } | { name: string; parts: string[] };

export interface PackedUpload {
  /** The name of the Upload that the job's volume refers to. */
  name: string;
  /** The objects to create, without duplicates. The one called `name` comes last. */
  objects: UploadPart[];
}

/** Leaves room for gzip's overhead on data that does not compress. */
const sliceBytes = maxPartBytes - 4096;
const largeFileBytes = 256 * 1024;
const endOfArchiveBytes = 1024;

export async function packUpload(files: ProjectFiles): Promise<PackedUpload> {
  const groups = groupsOf(files.entries);
  const pieces: { name: string; data: Buffer }[] = [];
  for (const group of groups) {
    const whole = await tarOf(files, group);
    const tar = group === groups.at(-1) ? whole : whole.subarray(0, -endOfArchiveBytes);
    for (let at = 0; at < tar.length; at += sliceBytes) {
      const data = await promisify(gzip)(tar.subarray(at, at + sliceBytes), { level: 3 });
      pieces.push({ name: nameOf(data), data });
    }
  }
  const [only] = pieces;
  if (only && pieces.length === 1) return { name: only.name, objects: pieces };
  const parts = pieces.map(({ name }) => name);
  const name = nameOf(parts.join());
  return {
    name,
    objects: [...new Map(pieces.map((piece) => [piece.name, piece])).values(), { name, parts }],
  };
}

/** Groups the files into parts. A large file is a group of its own, and small files form groups of 256 on average. */
function groupsOf(entries: readonly ProjectEntry[]): ProjectEntry[][] {
  const groups: ProjectEntry[][] = [[]];
  let followsLarge = false;
  for (const entry of entries) {
    const isLarge = entry.bytes >= largeFileBytes;
    if (isLarge || followsLarge || nameOf(entry.path).startsWith('00')) groups.push([]);
    groups.at(-1)?.push(entry);
    followsLarge = isLarge;
  }
  return groups;
}

/** Times and owners are left out, so that equal files give equal parts. */
async function tarOf(files: ProjectFiles, entries: readonly ProjectEntry[]): Promise<Buffer> {
  const archive = pack();
  const packed = buffer(archive as AsyncIterable<Buffer>);
  for (const entry of entries) {
    const header = { name: entry.path, mtime: new Date(0), mode: 0o755 };
    if (entry.type === 'directory') archive.entry({ ...header, type: 'directory' });
    else if (entry.type === 'symlink') archive.entry({ ...header, type: 'symlink', linkname: entry.target });
    else
      archive.entry({ ...header, mode: entry.isExecutable ? 0o755 : 0o644 }, await contentOf(files, entry));
  }
  archive.finalize();
  return packed;
}

/** Reads a file up to the size that it had when it was listed. A log file, for example, may have grown since. */
export async function contentOf(files: ProjectFiles, { path, bytes }: ProjectEntry): Promise<Buffer> {
  const absolute = join(files.directory, path);
  const flag = constants.O_RDONLY | (isWindows ? 0 : constants.O_NOFOLLOW | constants.O_NONBLOCK);
  return (await readFile(absolute, { flag }).catch(unreadable(files, absolute))).subarray(0, bytes);
}

function nameOf(content: Buffer | string): string {
  return sha256Hex(content, 32);
}
