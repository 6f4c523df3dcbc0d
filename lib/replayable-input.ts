/** Lets several readers each get all of a stream that can be read only once, whenever they start. */

import { randomUUID } from 'node:crypto';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const readBytes = 64 * 1024;

/** Reads the source only as fast as the fastest reader, and keeps what it has read in a temporary file. */
export class ReplayableInput {
  readonly #source: AsyncIterable<Buffer>;
  #chunks: AsyncIterator<Buffer> | undefined;
  #file: Promise<FileHandle> | undefined;
  #bytes = 0;
  /** The current read of the source. Its result is kept once the source has ended or failed, for later readers. */
  #reading: Promise<boolean> | undefined;

  constructor(source: AsyncIterable<Buffer>) {
    this.#source = source;
  }

  /** Waits for the byte at `offset`, and returns false if the source ends before it. Throws the source's error. */
  async has(offset: number): Promise<boolean> {
    while (offset >= this.#bytes) if (!(await (this.#reading ??= this.#readSource()))) return false;
    return true;
  }

  async *fromStart(): AsyncGenerator<Buffer> {
    for (let offset = 0; await this.has(offset);) {
      const chunk = Buffer.allocUnsafe(Math.min(readBytes, this.#bytes - offset));
      const { bytesRead } = await (await this.#file!).read(chunk, 0, chunk.length, offset);
      offset += bytesRead;
      yield chunk.subarray(0, bytesRead);
    }
  }

  async close(): Promise<void> {
    await this.#file?.then((file) => file.close()).catch(() => {});
  }

  async #readSource(): Promise<boolean> {
    const { done, value } = await (this.#chunks ??= this.#source[Symbol.asyncIterator]()).next();
    if (done) return false;
    await (await (this.#file ??= namelessFile())).appendFile(value);
    this.#bytes += value.length;
    this.#reading = undefined;
    return true;
  }
}

/** Opens a temporary file and unlinks it at once, so that nothing remains if the process is killed. */
async function namelessFile(): Promise<FileHandle> {
  // The file has no directory of its own, because Windows may refuse to remove that while the file is open.
  const path = join(tmpdir(), `gantry-input-${randomUUID()}`);
  const file = await open(path, 'ax+', 0o600);
  await rm(path, { force: true });
  return file;
}
