/**
 * Exit files record container exits, even while the agent is down. Each file is named by the container's ID
 * and contains the exit code in decimal. The process that supervises the container writes the file. That
 * process is conmon or, for tasks that run as plain processes, a wrapper script.
 *
 * Invariant: no exit is missed. The agent starts watching the directory before it first scans it, and it
 * repeats the scan periodically.
 */
import { type FSWatcher, readFileSync, rmSync, statSync } from 'node:fs';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { ifMissing, undefinedIfCode } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { watchDirectory } from '../watch-directory.ts';

export interface Exit {
  exitCode: number;
  finishedAtMs: number;
}

const rescanMs = 10_000;
/**
 * How often to scan the directory for container exit files when the directory cannot be watched. This is
 * shorter than the normal rescan interval.
 */
const unwatchedRescanMs = 1000;

export class ExitFiles {
  readonly directory: string;
  readonly #logger: Logger;
  readonly #clock: Clock;
  #watcher: FSWatcher | undefined;
  #rescan: Loop | undefined;

  constructor(directory: string, { logger, clock = systemClock }: { logger: Logger; clock?: Clock }) {
    this.directory = directory;
    this.#logger = logger;
    this.#clock = clock;
  }

  async watch(listener: (cid: string) => void): Promise<void> {
    await mkdir(this.directory, { recursive: true, mode: 0o700 });
    this.#watcher = watchDirectory(this.directory, (name) => {
      if (name !== null && !name.includes('.')) listener(name);
    });
    const step = async (): Promise<void> => {
      for (const cid of await this.list()) listener(cid);
    };
    const intervalMs = this.#watcher ? rescanMs : unwatchedRescanMs;
    const options = { intervalMs, clock: this.#clock, logger: this.#logger };
    this.#rescan = new Loop({ name: 'exit-rescan', step, ...options }).start();
  }

  async list(): Promise<string[]> {
    const names = await readdir(this.directory).catch(ifMissing([]));
    return names.filter((name) => !name.includes('.'));
  }

  /**
   * Returns a container's exit code and exit time. Returns undefined if the container has not exited, or if
   * its exit file is incomplete. The read is synchronous because every container is polled, and reading the
   * file is cheaper than a round trip through the thread pool.
   */
  read(cid: string): Exit | undefined {
    const path = join(this.directory, cid);
    try {
      const text = readFileSync(path, 'utf8').trim();
      if (!/^\d+$/.test(text)) return undefined;
      return { exitCode: Number(text), finishedAtMs: Math.floor(statSync(path).mtimeMs) };
    } catch (error) {
      return ifMissing(undefined)(error);
    }
  }

  /**
   * Writes a container's exit code to its exit file. This is needed when the process that supervises the
   * container was unable to write the file. Never overwrites an existing file.
   */
  async write(cid: string, exitCode: number): Promise<void> {
    await writeFile(join(this.directory, cid), `${exitCode}`, { flag: 'wx' })
      .catch(undefinedIfCode('EEXIST'))
      .catch((err: unknown) => this.#logger.warn({ err }, 'failed to record an exit code'));
  }

  async remove(cid: string): Promise<void> {
    rmSync(join(this.directory, cid), { force: true });
  }

  async close(): Promise<void> {
    this.#watcher?.close();
    await this.#rescan?.stop();
  }
}
