/**
 * Extracts downloaded archives, recognized by their file extension. No entry can escape the target directory.
 */
import { rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { messageOf } from '../../lib/errors.ts';
import { pipeToFile } from '../../lib/pipe-to-file.ts';
import { decompressedBytes } from '../images/compression.ts';

const tar = /\.(tar|tar\.gz|tgz|tar\.bz2|tbz2|tar\.xz|txz)$/i;
const zip = /\.zip$/i;
const packedFile = /\.gz$/i;

export function isPacked(name: string): boolean {
  return tar.test(name) || zip.test(name) || packedFile.test(name);
}

/**
 * Extracts the archive at `path`. The extension of `name` determines the format. Throws an Error that
 * describes any failure.
 */
export async function unpack(
  path: string,
  name: string,
  { directory, onSkip }: { directory: string; onSkip: (message: string) => void },
): Promise<void> {
  const into = { from: '', to: directory, onSkip };
  try {
    if (tar.test(name)) {
      const { extractTar } = await import('../../lib/archive/extract.ts');
      await extractTar(decompressedBytes(path, Infinity), into);
    } else if (zip.test(name)) {
      const { extractEntries } = await import('../../lib/archive/extract.ts');
      const { readZip } = await import('../../lib/archive/zip-reader.ts');
      await extractEntries(readZip(path), into);
    } else await unpackFile(path, join(directory, basename(name).replace(packedFile, '')));
  } catch (error) {
    throw new Error(`cannot unpack ${name}: ${messageOf(error)}`, { cause: error });
  }
}

async function unpackFile(path: string, to: string): Promise<void> {
  await rm(to, { force: true });
  await pipeToFile(decompressedBytes(path, Infinity), to, { flags: 'wx' });
}
