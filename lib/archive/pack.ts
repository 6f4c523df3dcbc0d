/** Packs a local file or directory, or entries in memory, into a tar archive. */
import { createReadStream, type Stats } from 'node:fs';
import { lstat, readdir, readlink } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { type Header, type Pack, pack } from 'tar-stream';
import { linuxPermissions, withSlashes } from '../platform.ts';
import { readAll } from '../read-all.ts';
import { ArchiveError } from './entry.ts';

type OnSkip = (message: string) => void;

/**
 * Streams a tar archive that contains `source` under the path `name`. Entries other than files, directories
 * and symbolic links are skipped and reported to `onSkip`.
 */
export async function* packTar(source: string, name: string, onSkip: OnSkip): AsyncGenerator<Buffer> {
  const archive = pack();
  addTree(archive, source, name, onSkip).then(
    () => archive.finalize(),
    (error: Error) => archive.destroy(error),
  );
  yield* archive as AsyncIterable<Buffer>;
}

/** Streams a tar archive of exactly these files, directories and symbolic links, with their setuid, setgid and sticky bits. */
export async function* packEntries(directory: string, paths: readonly string[]): AsyncGenerator<Buffer> {
  const archive = pack();
  const addAll = async (): Promise<void> => {
    for (const path of paths) {
      const source = join(directory, path);
      const stats = await lstat(source);
      await addEntry(archive, { source, name: path, stats, specialBits: stats.mode & 0o7000 });
    }
  };
  addAll().then(
    () => archive.finalize(),
    (error: Error) => archive.destroy(error),
  );
  yield* archive as AsyncIterable<Buffer>;
}

/** An entry that root owns. By default, it is a file with mode 0644. */
export type MemoryEntry = Partial<Pick<Header, 'type' | 'mode' | 'linkname'>> & {
  name: string;
  content?: Buffer | string;
};

/** Returns a tar archive of the entries. */
export async function tarOf(entries: readonly MemoryEntry[]): Promise<Buffer> {
  const archive = pack();
  for (const { content = '', ...header } of entries) archive.entry(header, content);
  archive.finalize();
  return readAll(archive as AsyncIterable<Buffer>);
}

async function addTree(archive: Pack, source: string, name: string, onSkip: OnSkip): Promise<void> {
  const stats = await lstat(source);
  if (!stats.isDirectory() && !stats.isSymbolicLink() && !stats.isFile())
    return onSkip(`skipped ${source}: not a regular file, directory or symbolic link`);
  await addEntry(archive, { source, name, stats });
  if (!stats.isDirectory()) return;
  for (const child of (await readdir(source)).sort())
    await addTree(archive, join(source, child), `${name}/${child}`, onSkip);
}

async function addEntry(
  archive: Pack,
  {
    source,
    name,
    stats,
    specialBits = 0,
  }: { source: string; name: string; stats: Stats; specialBits?: number },
): Promise<void> {
  // Keep the file type bits in the mode, so that it is never 0: tar-stream would replace 0 with its default
  // mode.
  const mode = (stats.mode & ~0o7777) | specialBits | linuxPermissions(source, stats);
  const header = { name, mode, mtime: new Date(Math.max(0, stats.mtimeMs)) };
  if (stats.isDirectory()) {
    await addHeader(archive, { ...header, name: `${name}/`, type: 'directory' });
  } else if (stats.isSymbolicLink()) {
    await addHeader(archive, { ...header, type: 'symlink', linkname: withSlashes(await readlink(source)) });
  } else {
    const entry = archive.entry({ ...header, type: 'file', size: stats.size });
    await pipeline(bodyOf(source, stats.size), entry as NodeJS.WritableStream);
  }
}

function addHeader(archive: Pack, header: Partial<Header> & { name: string }): Promise<void> {
  return new Promise((resolve, reject) => {
    archive.entry(header, (error) => (error ? reject(error) : resolve())).on('error', reject);
  });
}

/**
 * Reads a file's contents for its tar entry. Yields exactly `size` bytes, as declared in the entry's header,
 * even if the file grows in the meantime.
 */
async function* bodyOf(source: string, size: number): AsyncGenerator<Buffer> {
  if (size === 0) return;
  let sent = 0;
  for await (const chunk of createReadStream(source, { end: size - 1 }) as AsyncIterable<Buffer>) {
    sent += chunk.length;
    yield chunk;
  }
  if (sent < size) throw new ArchiveError(`${source} was truncated while it was being read`);
}
