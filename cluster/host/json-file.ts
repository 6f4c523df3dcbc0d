/** Reads and writes the JSON files in which a cluster keeps its state on a machine. */
import { rename, writeFile } from 'node:fs/promises';
import { ApiError } from '../../api/meta/api-error.ts';
import { readPolledFile } from '../../lib/polled-file.ts';

/** Reads and parses a JSON file. Returns undefined if the file does not exist. */
export async function readJson<T>(file: string): Promise<T | undefined> {
  try {
    return JSON.parse(await readPolledFile(file)) as T;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw new ApiError('InternalError', `cannot read ${file}: ${(error as Error).message}`, {}, error);
  }
}

/** Writes a JSON file atomically, readable only by its owner. */
export async function writeJson(file: string, value: unknown): Promise<void> {
  const draft = `${file}.${process.pid}.tmp`;
  await writeFile(draft, `${JSON.stringify(value, null, 2)}\n`, { mode: 0o600 });
  await rename(draft, file);
}
