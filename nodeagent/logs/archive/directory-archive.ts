/** A log archive in a directory, usually a network file system that all nodes mount. */
import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { LogArchive } from './archive.ts';

export class DirectoryArchive implements LogArchive {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async put(name: string, bytes: Buffer): Promise<void> {
    const path = join(this.#directory, name);
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    // Write and then rename, so that readers never see a partial file.
    await writeFile(`${path}.part`, bytes, { mode: 0o600 });
    await rename(`${path}.part`, path);
  }

  async list(prefix: string): Promise<string[]> {
    const found = await readdir(join(this.#directory, prefix), {
      recursive: true,
      withFileTypes: true,
    }).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return [];
      throw error;
    });
    return found
      .filter((entry) => entry.isFile() && !entry.name.endsWith('.part'))
      .map((entry) => join(entry.parentPath, entry.name).slice(join(this.#directory, '/').length))
      .sort();
  }

  get(name: string): Promise<Buffer> {
    return readFile(join(this.#directory, name));
  }
}
