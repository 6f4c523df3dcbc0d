/**
 * Searches all of /usr for files that an ordinary user cannot read. These files must be hidden from
 * containers that have no image, because such containers see the host's /usr.
 *
 * The search takes a second or more, so it runs in the background. When a container starts, the agent only
 * rechecks the paths that the last search found. The result is saved in /run, so that it survives an agent
 * restart and other agents on the machine can use it.
 */
import { randomUUID } from 'node:crypto';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { tryCommand } from '../../command.ts';
import { lockFile } from '../../file-lock.ts';

export interface PrivateFileScanOptions {
  logger: Logger;
  clock?: Clock;
  /** The directory to scan. Defaults to /usr. */
  directory?: string;
  /** The file that caches the scan result. It must be in a directory that only root can write. */
  resultFile?: string;
}

interface ScanResult {
  startedAtMs: number;
  paths: string[];
}

export const scanIntervalMs = 600_000;
const lockTimeoutMs = 30_000;

/**
 * The `find` arguments that match private files and directories, which are those that Unix "other" users
 * cannot read. The arguments apply the same rule as `isPrivate` in node-files.ts.
 */
const privateModes = '( -type d ! -perm -005 -o ! -type d ! -type l ! -perm -004 )'.split(' ');

export class PrivateFileScan {
  readonly #options: Required<PrivateFileScanOptions>;
  readonly #loop: Loop;
  readonly #stopped = new AbortController();
  #result: ScanResult | undefined;
  #refreshing: Promise<ScanResult> | undefined;

  constructor(options: PrivateFileScanOptions) {
    const defaults = { clock: systemClock, directory: '/usr', resultFile: '/run/gantry-private-files.json' };
    this.#options = { ...defaults, ...options };
    const { clock, logger } = this.#options;
    this.#loop = new Loop({
      name: 'private-file-scan',
      // Always pause for at least `scanIntervalMs / 10` before the next scan, so that slow scans do not run
      // back to back.
      step: async () => Math.max(this.#remainingMs(await this.#refresh()), scanIntervalMs / 10),
      intervalMs: scanIntervalMs,
      backoff: { baseMs: 1000, maxMs: scanIntervalMs },
      clock,
      logger,
    });
  }

  start(): this {
    this.#loop.start();
    return this;
  }

  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#loop.stop();
  }

  /**
   * Returns the paths of host files that ordinary users cannot read. These files must be hidden from
   * containers. The paths come from the latest background scan, so the call waits only if no scan has
   * finished yet. Throws if the first scan fails, so that no container starts with these files visible.
   */
  async paths(): Promise<string[]> {
    return (this.#result ?? (await this.#refresh())).paths;
  }

  #refresh(): Promise<ScanResult> {
    this.#refreshing ??= this.#loadOrScanInTurn().finally(() => {
      this.#refreshing = undefined;
    });
    return this.#refreshing;
  }

  /** The agents of a local cluster start together. The lock only saves work, so an agent can do without it. */
  async #loadOrScanInTurn(): Promise<ScanResult> {
    const signal = AbortSignal.any([this.#stopped.signal, AbortSignal.timeout(lockTimeoutMs)]);
    const unlock = await lockFile(`${this.#options.resultFile}.lock`, signal).catch(() => undefined);
    return this.#loadOrScan().finally(unlock);
  }

  async #loadOrScan(): Promise<ScanResult> {
    const saved = await this.#load();
    if (saved && this.#remainingMs(saved) > 0) this.#result = saved;
    else {
      this.#result = await this.#scan();
      await this.#save(this.#result).catch((error: unknown) =>
        this.#options.logger.warn(
          { err: error },
          'failed to save the list of private host files to hide from containers; containers still cannot read those files, but the agent must scan for them again after a restart',
        ),
      );
    }
    return this.#result;
  }

  /**
   * Returns the time until a scan result expires. Returns zero if the scan's start time is in the future,
   * which happens when the clock has been set back.
   */
  #remainingMs({ startedAtMs }: ScanResult): number {
    const ageMs = this.#options.clock.now() - startedAtMs;
    return ageMs < 0 ? 0 : scanIntervalMs - ageMs;
  }

  async #scan(): Promise<ScanResult> {
    const { directory, clock } = this.#options;
    const startedAtMs = clock.now();
    const args = ['-H', directory, '-mindepth', '1', ...privateModes, '-prune', '-print0'];
    const options = { timeoutMs: 0, signal: this.#stopped.signal };
    const { exitCode, stdout, stderr } = await tryCommand('find', args, options);
    // Ignore "No such file or directory" errors, because a package upgrade can remove files during the scan.
    const problem = stderr.split('\n').find((line) => line && !line.endsWith('No such file or directory'));
    const isComplete = exitCode === 0 || (exitCode === 1 && problem === undefined);
    if (!isComplete)
      throw new Error(
        `cannot search ${directory} for files that are not world-readable; containers without an image use the host's files, so the agent must find and hide the private ones: ${problem ?? stderr}`,
      );
    return { startedAtMs, paths: stdout.split('\0').filter((path) => path !== '') };
  }

  #load(): Promise<ScanResult | undefined> {
    return readFile(this.#options.resultFile, 'utf8')
      .then((text) => JSON.parse(text) as ScanResult)
      .catch(() => undefined);
  }

  async #save(result: ScanResult): Promise<void> {
    const { resultFile } = this.#options;
    const temporary = `${resultFile}.${randomUUID()}`;
    await writeFile(temporary, JSON.stringify(result), { mode: 0o600 });
    await rename(temporary, resultFile);
  }
}
