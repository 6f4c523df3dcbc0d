/** Reads and writes the JSON files in which a cluster keeps its state on a machine. */
import { readFile, rename, writeFile } from 'node:fs/promises';
import { ApiError } from '../../api/meta/api-error.ts';

/** Undefined when there is no such file. */
export async function readJson<T>(file: string): Promise<T | undefined> {
  try {
    return JSON.parse(await readFile(file, 'utf8')) as T;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw new ApiError('InternalError', `cannot read ${file}: ${(error as Error).message}`, {}, error);
  }
}

/** Whole or not at all, readable by its owner alone. */
export async function writeJson(file: string, value: unknown): Promise<void> {
  const draft = `${file}.${process.pid}.tmp`;
  await writeFile(draft, `${JSON.stringify(value, null, 2)}\n`, { mode: 0o600 });
  await rename(draft, file);
}
