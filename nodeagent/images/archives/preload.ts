/**
 * Preloads the image archives that an operator placed in a directory on the node, for machines without
 * registry access. An archive is loaded again only when its file changes.
 */
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { readState } from '../../../lib/state-file.ts';
import { writeStoreFile } from '../atomic-file.ts';
import { loadImage } from './image-load.ts';

/** The digests of preloaded images, keyed by the archive's `<file name> <size> <mtime>`. */
export type Preloaded = Record<string, string[]>;

/** Loads the new and changed archives in `from`. An archive that fails to load is logged and skipped. */
export async function preloadImages(directory: string, from: string, logger: Logger): Promise<void> {
  const known = await readPreloaded(directory);
  const now: Preloaded = {};
  const files = await readdir(from)
    .catch(ifMissing([]))
    .catch((err: unknown) => void logger.warn({ err }, 'cannot list the image archives to preload'));
  if (!files) return;
  for (const file of files.sort()) {
    const path = join(from, file);
    try {
      const { size, mtimeMs } = await stat(path);
      const key = `${file} ${size} ${mtimeMs}`;
      now[key] = known[key] ?? (await loadImage(directory, path)).map(({ digest }) => digest);
    } catch (error) {
      logger.warn({ archive: path, err: error }, 'failed to preload image archive');
    }
  }
  if (Object.keys(now).length === 0 && Object.keys(known).length === 0) return;
  await writeStoreFile(directory, recordPath(directory), JSON.stringify(now));
}

export async function readPreloaded(directory: string): Promise<Preloaded> {
  return (await readState<Preloaded>(recordPath(directory))) ?? {};
}

function recordPath(directory: string): string {
  return join(directory, 'preloaded.json');
}
