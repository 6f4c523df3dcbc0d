/** Reads a file named by the user. Throws ApiError BadRequest if it cannot be read. */
import { readFile } from 'node:fs/promises';
import { ApiError } from '../api/meta/api-error.ts';

export async function readTextFile(file: string): Promise<string> {
  return readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    const problem = error.code === 'ENOENT' ? 'no such file or directory' : error.message;
    throw new ApiError('BadRequest', `${file}: ${problem}`);
  });
}
