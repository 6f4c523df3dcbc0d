/** Writes one task's record to disk. A full disk does not stop the task: the write is retried later. */
import type { Logger } from '../../lib/logger.ts';
import type { TaskRecord } from './task-record.ts';
import type { TaskRecords } from './task-records.ts';

export interface RecordWriterOptions {
  records: TaskRecords;
  /** Called when the record has changed, so that the task's status can be updated. */
  onChange: (record: TaskRecord) => void;
  logger: Logger;
}

export class RecordWriter {
  readonly #record: TaskRecord;
  readonly #options: RecordWriterOptions;
  /** Whether the last write failed, leaving the file on disk out of date. */
  isBehind = false;

  constructor(record: TaskRecord, options: RecordWriterOptions) {
    this.#record = record;
    this.#options = options;
  }

  /** Writes the record. Throws if that fails, for example on a full disk. */
  async write(): Promise<void> {
    // Clear `isBehind`, which marks the file as out of date, before the write and not after it. The task's
    // state may change during the write. That change is not in the file, so it sets `isBehind` again, and the
    // flag must stay set.
    this.isBehind = false;
    try {
      await this.#options.records.save(this.#record);
    } catch (error) {
      this.isBehind = true;
      throw error;
    }
  }

  /** Tries to write the record, then calls `onChange`. Never throws. */
  async save(): Promise<void> {
    const { onChange, logger } = this.#options;
    await this.write().catch((error: unknown) => {
      const { uid } = this.#record;
      logger.warn({ uid, err: error }, 'failed to write task record; will retry');
    });
    onChange(this.#record);
  }
}
