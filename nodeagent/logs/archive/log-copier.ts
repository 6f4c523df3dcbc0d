/**
 * Continuously ships new log output of the node's tasks to one destination. The logs of deleted tasks are
 * included. Progress is saved in a checkpoint file next to each log, so that a restarted agent resumes
 * without losing or duplicating lines.
 */
import { readdir } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { Loop } from '../../../lib/loop.ts';
import { readCachedState, writeState } from '../../../lib/state-file.ts';
import type { PartOptions } from '../../part-options.ts';
import type { TaskRecord } from '../../task/task-record.ts';
import { type LogPaths, logPaths } from '../log-files.ts';
import type { LogFormat } from '../log-lines.ts';
import type { RetainedLogs } from '../retained-logs.ts';
import type { LogArchive } from './archive.ts';
import { copyName, type LogOwner } from './copied-log.ts';
import { type LogCheckpoint, type LogChunk, logStart, uncopiedChunks } from './log-chunks.ts';

/** Identifies the log of one run of a container. */
export interface CopiedLog {
  owner: LogOwner;
  job: string | undefined;
  start: number;
  format: LogFormat;
}

export interface LogDestination {
  /**
   * The file name extension of this destination's checkpoint files. A checkpoint file records how much of one
   * log has been sent to the destination.
   */
  mark: string;
  maxPieceBytes: number;
  /** Sends a chunk of a log. If it throws, the chunk is retried. */
  send(log: CopiedLog, piece: LogChunk): Promise<void>;
}

/** Returns a destination that writes to the log archive. Sending a chunk twice overwrites the first copy. */
export function intoArchive(archive: LogArchive): LogDestination {
  return {
    mark: 'copied',
    maxPieceBytes: 4 * 1024 ** 2,
    send: async (log, piece) =>
      archive.put(copyName(log.owner, log, piece), await promisify(gzip)(piece.bytes)),
  };
}

export interface LogCopierOptions extends PartOptions {
  destination: LogDestination;
  logDirectory: string;
  format: LogFormat;
  records: () => TaskRecord[];
  keptLogs: Pick<RetainedLogs, 'find'>;
}

/**
 * The interval at which new log output is copied to the archive. It limits how much log output is lost if the
 * node crashes.
 */
const intervalMs = 5000;

export class LogCopier {
  readonly #options: LogCopierOptions;
  /** The UIDs of deleted tasks whose logs have been copied completely. */
  readonly #done = new Set<string>();

  constructor(options: LogCopierOptions) {
    this.#options = options;
  }

  loop(): Loop {
    const { destination, clock, logger } = this.#options;
    return new Loop({ name: `logs-${destination.mark}`, step: () => this.copy(), intervalMs, clock, logger });
  }

  /**
   * Copies all new log output to the destination. If the destination fails, this method throws that error.
   * The next call then resumes from the last saved position in each log.
   */
  async copy(): Promise<void> {
    const { records, logDirectory, keptLogs } = this.#options;
    const present = records();
    for (const record of present) await this.#copyTask(record, false);
    const isPresent = new Set(records().map(({ uid }) => uid));
    const uids = await readdir(logDirectory);
    for (const uid of uids) {
      if (isPresent.has(uid) || this.#done.has(uid)) continue;
      const gone = await keptLogs.find(uid);
      if (!gone) continue;
      await this.#copyTask(gone, true);
      this.#done.add(uid);
    }
    for (const uid of this.#done) if (!uids.includes(uid)) this.#done.delete(uid);
  }

  async #copyTask({ uid, task, containers }: TaskRecord, isGone: boolean): Promise<void> {
    const { namespace = '', name } = task.metadata;
    const { logDirectory, format } = this.#options;
    for (const { name: container, starts, life } of containers) {
      const paths = logPaths(logDirectory, uid, container);
      const owner = { namespace, task: name, uid, container };
      for (const start of (await paths.starts()).reverse()) {
        const isOver = isGone || start < starts - 1 || life.state === 'ended';
        await this.#copyStart({ owner, job: task.spec.job, start, format }, paths, isOver);
      }
    }
  }

  async #copyStart(log: CopiedLog, paths: LogPaths, isOver: boolean): Promise<void> {
    const { destination } = this.#options;
    const { mark, maxPieceBytes } = destination;
    const stateFile = `${paths.current(log.start)}.${mark}`;
    // Without a readable checkpoint, as after a power failure, lines may be copied twice, but none are lost.
    const position = (await readCachedState<LogCheckpoint>(stateFile)) ?? logStart;
    for await (const piece of uncopiedChunks({ ...log, paths, isOver, maxPieceBytes }, position)) {
      await destination.send(log, piece);
      await writeState(stateFile, piece.next, { mode: 0o600 });
    }
  }
}
