/** The JSON files in which a process keeps state for its successor. Readers never see a partial file. */
import { readFileSync, renameSync, type WriteFileOptions, writeFileSync } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { ifMissing } from './errors.ts';

/**
 * Returns undefined if the file is missing, or damaged as after a power failure. Throws other errors, such as
 * EMFILE, because callers delete or recreate what has no state.
 */
export function readState<T>(path: string): Promise<T | undefined> {
  return readFile(path, 'utf8').then<T>(JSON.parse).catch(undefinedIfLost);
}

export function readStateSync<T>(path: string): T | undefined {
  try {
    return JSON.parse(readFileSync(path, 'utf8'));
  } catch (error) {
    return undefinedIfLost(error);
  }
}

/** Reads state that the caller can do without. Returns undefined after any error. */
export function readCachedState<T>(path: string): Promise<T | undefined> {
  return readState<T>(path).catch(() => undefined);
}

/** Replaces the file through `<path>.part`, so writes to one path must not overlap. */
export async function writeState(path: string, state: unknown, options?: WriteFileOptions): Promise<void> {
  await writeFile(`${path}.part`, JSON.stringify(state), options);
  await rename(`${path}.part`, path);
}

export function writeStateSync(path: string, state: unknown, options?: WriteFileOptions): void {
  writeFileSync(`${path}.part`, JSON.stringify(state), options);
  renameSync(`${path}.part`, path);
}

function undefinedIfLost(error: unknown): undefined {
  return error instanceof SyntaxError ? undefined : ifMissing(undefined)(error);
}
