/** Keeps the file of one task's record up to date. A full disk stops no task: what found no room is written later. */
import type { Logger } from '../../lib/logger.ts';
import type { TaskRecord } from './task-record.ts';
import type { TaskRecords } from './task-records.ts';

export interface RecordWriterOptions {
  records: TaskRecords;
  /** The record changed: its status may have. */
  onChange: (record: TaskRecord) => void;
  logger: Logger;
}

export class RecordWriter {
  readonly #record: TaskRecord;
  readonly #options: RecordWriterOptions;
  /** What is on disk is older than the record. */
  isBehind = false;

  constructor(record: TaskRecord, options: RecordWriterOptions) {
    this.#record = record;
    this.#options = options;
  }

  /** Throws when the disk is full. */
  async write(): Promise<void> {
    // First: what changes meanwhile is not in it.
    this.isBehind = false;
    try {
      await this.#options.records.save(this.#record);
    } catch (error) {
      this.isBehind = true;
      throw error;
    }
  }

  /** Writes the record if it can, and tells of it. Never throws. */
  async save(): Promise<void> {
    const { onChange, logger } = this.#options;
    await this.write().catch((error: unknown) => {
      const { uid } = this.#record;
      logger.warn({ uid, err: error }, 'a task record cannot be written, trying again');
    });
    onChange(this.#record);
  }
}
