/** A file that the user has named. */
import { readFile } from 'node:fs/promises';
import { ApiError } from '../api/meta/api-error.ts';

export async function readTextFile(file: string): Promise<string> {
  return readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    const problem = error.code === 'ENOENT' ? 'no such file or directory' : error.message;
    throw new ApiError('BadRequest', `${file}: ${problem}`);
  });
}
