/**
 * The durable checkpoint: one file per task, replaced whole, `<root>/tasks/<uid>/task.json`.
 *
 * Invariant: after `save` resolves the record survives the agent's death; a reader never sees half a file.
 * Saves are synchronous, and so take turns: a few kilobytes into the page cache cost less than a thread for them.
 */
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../../lib/logger.ts';
import type { TaskRecord } from './task-record.ts';

export class TaskRecords {
  readonly #directory: string;
  readonly #logger: Logger;

  constructor(rootDirectory: string, logger: Logger) {
    this.#directory = join(rootDirectory, 'tasks');
    this.#logger = logger;
  }

  async load(): Promise<TaskRecord[]> {
    const uids = await readdir(this.#directory).catch(() => []);
    const records = await Promise.all(uids.map((uid) => this.#read(uid)));
    return records.filter((record) => record !== undefined);
  }

  async save(record: TaskRecord): Promise<void> {
    const directory = join(this.#directory, record.uid);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const draft = join(directory, 'task.json.part');
    writeFileSync(draft, JSON.stringify(record), { mode: 0o600 });
    renameSync(draft, join(directory, 'task.json'));
  }

  async remove(uid: string): Promise<void> {
    await rm(join(this.#directory, uid), { recursive: true, force: true });
  }

  async #read(uid: string): Promise<TaskRecord | undefined> {
    const path = join(this.#directory, uid, 'task.json');
    try {
      return adopted(JSON.parse(await readFile(path, 'utf8')));
    } catch (error) {
      // Its containers are named by no record, and so are removed; the task is started afresh.
      this.#logger.warn({ path, err: error }, 'task record cannot be read, forgetting it');
      await this.remove(uid);
      return undefined;
    }
  }
}

/** Agents before this one wrote only that a task's network or machine was lost. */
function adopted({ isLost, ...record }: TaskRecord & { isLost?: boolean }): TaskRecord {
  if (isLost) record.lost ??= { reason: 'SandboxChanged', message: 'its network or its machine was lost' };
  return record;
}
