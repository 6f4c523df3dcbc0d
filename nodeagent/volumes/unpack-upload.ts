/**
 * Unpacks the archive of an `upload` volume into the volume's directory.
 *
 * Invariant: the directory appears only when it is complete, and is never written again. No container can
 * therefore reach the files while the agent writes them.
 */

import { chmod, lstat, mkdir, readdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { maxUploadBytes, maxUploadEntries } from '../../api/kinds/tasks/upload-volume.ts';
import { formatBytes } from '../../api/meta/quantity.ts';
import { allDone } from '../../lib/all-done.ts';
import type { ArchiveEntry } from '../../lib/archive/entry.ts';
import { extractEntries } from '../../lib/archive/extract.ts';
import { readTar } from '../../lib/archive/tar-reader.ts';
import { gunzipStream } from '../../lib/bounded-decompression.ts';
import { InputLimitError } from '../../lib/bounded-reader.ts';
import { removeFiles } from './task-directory.ts';

/** The size limit of the uncompressed tar. It leaves room for headers, and bounds the data after the last entry. */
const maxTarBytes = 2 * maxUploadBytes;

export async function unpackUpload(
  archive: readonly Buffer[],
  directory: string,
  signal: AbortSignal,
): Promise<void> {
  // The name of a volume contains no dot, so this is not the directory of another volume.
  const partial = `${directory}.partial`;
  await removeFiles(partial);
  await mkdir(partial, { recursive: true, mode: 0o711 });
  const entries = withinLimits(readTar(gunzipStream(archive, { maxBytes: maxTarBytes })), signal);
  await extractEntries(entries, { from: '', to: partial, onSkip }).catch((error: unknown) => {
    throw error instanceof InputLimitError ? tooLarge() : error;
  });
  await openToAll(partial);
  await rename(partial, directory);
}

function onSkip(message: string): never {
  throw new Error(message.replace(/^skipped/, 'cannot unpack'));
}

async function* withinLimits(
  entries: AsyncIterable<ArchiveEntry>,
  signal: AbortSignal,
): AsyncGenerator<ArchiveEntry> {
  // A path implies its parent directories, which count too.
  const paths = new Set<string>();
  let bytes = 0;
  for await (const entry of entries) {
    signal.throwIfAborted();
    const words = entry.path.split('/').filter((word) => word !== '' && word !== '.');
    if (entry.path.length > 4096) throw new Error('the archive has a path of more than 4096 characters');
    for (let length = words.length; length > 0; length--) {
      const path = words.slice(0, length).join('/');
      if (paths.has(path)) break;
      paths.add(path);
    }
    bytes += entry.size;
    if (bytes > maxUploadBytes || paths.size > maxUploadEntries) throw tooLarge();
    yield entry;
  }
}

function tooLarge(): Error {
  return new Error(`the archive holds more than ${formatBytes(maxUploadBytes)} or ${maxUploadEntries} files`);
}

/** Like an emptyDir, the volume is writable for a container of any user. */
async function openToAll(path: string): Promise<void> {
  const stats = await lstat(path);
  if (stats.isSymbolicLink()) return;
  // A directory becomes writable last, so that no other user can replace an entry with a link before its chmod.
  if (stats.isDirectory()) await allDone((await readdir(path)).map((name) => openToAll(join(path, name))));
  await chmod(path, stats.isDirectory() || stats.mode & 0o100 ? 0o777 : 0o666);
}
