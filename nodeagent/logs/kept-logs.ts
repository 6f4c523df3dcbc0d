/**
 * Logs of tasks that are gone: they stay on their node beside a copy of the task's record, by which they are read as any others, for
 * a while and within a size. On a disk that gets full they go first.
 */
import { readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import type { TaskRecord } from '../task/task-record.ts';

export interface KeptLogsOptions {
  logDirectory: string;
  /** 0: they go with their task. */
  keepMs: number;
  keepBytes: number;
  /** They are copied elsewhere first, and stay long enough for that. */
  areCopied?: boolean;
  clock: Clock;
  logger: Logger;
}

const recordFile = 'task.json';
const intervalMs = 600_000;

interface KeptLog {
  uid: string;
  endedMs: number;
  bytes: number;
}

export class KeptLogs {
  readonly #options: KeptLogsOptions;

  constructor(options: KeptLogsOptions) {
    this.#options = options;
  }

  /** Removes what is too old, or too much. */
  loop(): Loop {
    const { clock, logger } = this.#options;
    return new Loop({ name: 'kept-logs', step: () => this.#bound(), intervalMs, clock, logger });
  }

  /** The task is over, and forgotten otherwise. */
  async keep(record: TaskRecord): Promise<void> {
    const { logDirectory, keepMs, areCopied = false } = this.#options;
    const directory = join(logDirectory, record.uid);
    if ((keepMs === 0 && !areCopied) || (await sizeOf(directory)) === 0)
      return rm(directory, { recursive: true, force: true });
    const path = join(directory, recordFile);
    await writeFile(`${path}.part`, JSON.stringify(record), { mode: 0o600 });
    await rename(`${path}.part`, path);
  }

  /** Undefined: there is none of that uid. */
  async find(uid: string): Promise<TaskRecord | undefined> {
    if (!/^[\w-]+$/.test(uid)) return undefined;
    try {
      return JSON.parse(
        await readFile(join(this.#options.logDirectory, uid, recordFile), 'utf8'),
      ) as TaskRecord;
    } catch {
      // Also when the machine went down while it was written: others must not wait for it.
      return undefined;
    }
  }

  async #bound(): Promise<void> {
    const { logDirectory, clock, keepBytes, areCopied = false } = this.#options;
    const keepMs = Math.max(this.#options.keepMs, areCopied ? intervalMs : 0);
    const newestFirst = (await this.#list()).sort((left, right) => right.endedMs - left.endedMs);
    let bytes = 0;
    for (const { uid, endedMs, bytes: more } of newestFirst) {
      bytes += more;
      if (endedMs < clock.now() - keepMs || bytes > keepBytes)
        await rm(join(logDirectory, uid), { recursive: true, force: true });
    }
  }

  async #list(): Promise<KeptLog[]> {
    const { logDirectory } = this.#options;
    const kept: KeptLog[] = [];
    for (const uid of await readdir(logDirectory).catch(() => [])) {
      const directory = join(logDirectory, uid);
      const record = await stat(join(directory, recordFile)).catch(() => undefined);
      if (record) kept.push({ uid, endedMs: record.mtimeMs, bytes: await sizeOf(directory) });
    }
    return kept;
  }
}

async function sizeOf(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(directory, { recursive: true }).catch(() => [])) {
    const found = await stat(join(directory, name)).catch(() => undefined);
    if (found?.isFile()) bytes += found.size;
  }
  return bytes;
}
