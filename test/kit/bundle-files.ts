/** Reads an archive of `gantry doctor --bundle`. */
import { createReadStream } from 'node:fs';
import { createGunzip } from 'node:zlib';
import { readTar } from '../../lib/archive/tar-reader.ts';
import { readAll } from '../../lib/read-all.ts';

/** Returns the text of each file, by its path below the top directory. */
export async function bundleFiles(archive: string): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for await (const entry of readTar(createReadStream(archive).pipe(createGunzip())))
    files[entry.path.replace(/^[^/]+\//, '')] = (await readAll(entry.body())).toString();
  return files;
}
