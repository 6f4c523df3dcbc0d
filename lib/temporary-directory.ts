/** Gives work a private directory in the system's temporary directory, and deletes it afterwards. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export async function withTemporaryDirectory<T>(name: string, use: (path: string) => Promise<T>): Promise<T> {
  const path = await mkdtemp(join(tmpdir(), `gantry-${name}-`));
  return use(path).finally(() => rm(path, { recursive: true, force: true }));
}
