/**
 * Stores task records on disk, one atomically replaced file per task: `<root>/tasks/<uid>/task.json`.
 *
 * Invariant: after `save` resolves, the record survives an agent crash, and readers never see a partial file.
 * Saves are synchronous and therefore serialized; writing a few kilobytes is cheaper than using the thread
 * pool.
 */
import { mkdirSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { readStateSync, writeStateSync } from '../../lib/state-file.ts';
import type { TaskRecord } from './task-record.ts';

export class TaskRecords {
  readonly #directory: string;
  readonly #logger: Logger;

  constructor(rootDirectory: string, logger: Logger) {
    this.#directory = join(rootDirectory, 'tasks');
    this.#logger = logger;
  }

  /** Throws if a record exists but cannot be read, because its task may be running. */
  async load(): Promise<TaskRecord[]> {
    const uids = await readdir(this.#directory).catch(ifMissing([]));
    const records = await Promise.all(uids.map((uid) => this.#read(uid)));
    return records.filter((record) => record !== undefined);
  }

  async save(record: TaskRecord): Promise<void> {
    const directory = join(this.#directory, record.uid);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    writeStateSync(join(directory, 'task.json'), record, { mode: 0o600 });
  }

  async remove(uid: string): Promise<void> {
    await rm(join(this.#directory, uid), { recursive: true, force: true });
  }

  async #read(uid: string): Promise<TaskRecord | undefined> {
    const path = join(this.#directory, uid, 'task.json');
    const record = readStateSync<TaskRecord>(path);
    if (record) return adopted(record);
    // The agent then removes the task's containers as orphans.
    this.#logger.warn(
      { path },
      "the task's saved state is missing or damaged; starting the task from scratch",
    );
    await this.remove(uid);
    return undefined;
  }
}

/**
 * Converts a task record that an older agent version saved. Such a record marks a lost task with an `isLost`
 * flag and gives no reason, so a generic reason is added.
 */
function adopted({ isLost, ...record }: TaskRecord & { isLost?: boolean }): TaskRecord {
  if (isLost)
    record.lost ??= {
      reason: 'SandboxChanged',
      message:
        'the task was interrupted by a node restart or a failure of its network; the older agent version that detected this did not record the exact cause',
    };
  return record;
}
