/** Reads the files that a Compose file refers to. */
import { readFileSync, statSync } from 'node:fs';
import { relative } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import { hasCode, messageOf } from '../../../lib/errors.ts';
import type { Value } from './value.ts';

export interface SourceFile {
  /** The path as messages show it. */
  file: string;
  bytes: Buffer;
}

const maxBytes = 10 * 1024 ** 2;

/** Throws ApiError BadRequest, which points at `reference` if a Compose file named the path. */
export function readLocalFile(path: string, reference?: Value): SourceFile {
  const file = shownPath(path);
  try {
    const stats = statSync(path);
    if (!stats.isFile()) throw new Error('it is not a regular file');
    if (stats.size > maxBytes) throw new Error('it is larger than 10 MiB');
    return { file, bytes: readFileSync(path) };
  } catch (error) {
    const isMissing = hasCode(error, 'ENOENT');
    const message = `cannot read ${file}: ${isMissing ? 'no such file' : messageOf(error)}`;
    throw reference?.error(message) ?? new ApiError('BadRequest', message);
  }
}

export function shownPath(path: string): string {
  const short = relative('.', path) || '.';
  return short.startsWith('..') ? path : short;
}
