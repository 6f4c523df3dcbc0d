/**
 * Retains a task's logs on the node after the task is deleted, subject to an age limit and a size limit. A
 * copy of the agent's task record is stored with the logs, so that they can be read like any other log. When
 * the disk fills up, these logs are deleted first.
 */
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';
import { Loop } from '../../lib/loop.ts';
import { readCachedState, writeState } from '../../lib/state-file.ts';
import type { PartOptions } from '../part-options.ts';
import type { TaskRecord } from '../task/task-record.ts';

export interface RetainedLogsOptions extends PartOptions {
  logDirectory: string;
  /** How long to retain logs. If 0, logs are deleted with their task. */
  keepMs: number;
  keepBytes: number;
  /**
   * Whether logs are also shipped to an external destination. If so, a task's logs stay on the node long
   * enough to be shipped.
   */
  areCopied?: boolean;
}

const recordFile = 'task.json';
const intervalMs = 600_000;

interface RetainedLog {
  uid: string;
  endedMs: number;
  bytes: number;
}

export class RetainedLogs {
  readonly #options: RetainedLogsOptions;
  /** The records that `keep` has not written yet, by UID. */
  readonly #unwritten = new Map<string, TaskRecord>();

  constructor(options: RetainedLogsOptions) {
    this.#options = options;
  }

  /** Returns a loop that deletes retained logs that exceed the age or size limit. */
  loop(): Loop {
    const { clock, logger } = this.#options;
    return new Loop({ name: 'kept-logs', step: () => this.#bound(), intervalMs, clock, logger });
  }

  /**
   * Retains the logs of a task that the agent is removing. The logs are deleted instead if they are empty or
   * if log retention is disabled. `find` returns the record as soon as this method is called.
   */
  keep(record: TaskRecord): Promise<void> {
    this.#unwritten.set(record.uid, record);
    return this.#write(record).finally(() => this.#unwritten.delete(record.uid));
  }

  async #write(record: TaskRecord): Promise<void> {
    const { logDirectory, keepMs, areCopied = false } = this.#options;
    const directory = join(logDirectory, record.uid);
    if ((keepMs === 0 && !areCopied) || (await sizeOf(directory)) === 0)
      return rm(directory, { recursive: true, force: true });
    await writeState(join(directory, recordFile), record, { mode: 0o600 });
  }

  /**
   * Returns the agent's saved state of a deleted task whose logs are still retained. Returns undefined if
   * there is no such task.
   */
  async find(uid: string): Promise<TaskRecord | undefined> {
    if (!/^[\w-]+$/.test(uid)) return undefined;
    // An unreadable record must not block access to the logs of other tasks.
    return this.#unwritten.get(uid) ?? readCachedState(join(this.#options.logDirectory, uid, recordFile));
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

  async #list(): Promise<RetainedLog[]> {
    const { logDirectory } = this.#options;
    const kept: RetainedLog[] = [];
    for (const uid of await readdir(logDirectory).catch(() => [])) {
      const directory = join(logDirectory, uid);
      const record = await stat(join(directory, recordFile)).catch(() => undefined);
      if (record) kept.push({ uid, endedMs: record.mtimeMs, bytes: await sizeOf(directory).catch(() => 0) });
    }
    return kept;
  }
}

async function sizeOf(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(directory, { recursive: true }).catch(ifMissing([]))) {
    const found = await stat(join(directory, name)).catch(ifMissing(undefined));
    if (found?.isFile()) bytes += found.size;
  }
  return bytes;
}
