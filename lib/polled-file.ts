/** Reads small local files that a process polls every few seconds, such as certificates and files in /proc. */
import { readFileSync } from 'node:fs';

/**
 * Like `readFile(path, 'utf8')`, but reads on the main thread. `readFile` makes four trips to the thread pool,
 * which cost far more than reading a file that polling keeps in the page cache. Do not use this function for
 * large files or for the files of tasks, whose volumes can hang.
 */
export async function readPolledFile(path: string): Promise<string> {
  return readFileSync(path, 'utf8');
}
