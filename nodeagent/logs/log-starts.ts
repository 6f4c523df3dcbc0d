/**
 * Reads a container's log. A container has a separate log for each run, and a restart begins a new run. The
 * reader can optionally follow the logs across restarts, until the container has terminated and will not
 * restart.
 */
import { type Clock, sleep } from '../../lib/clock.ts';
import type { ContainerRecord, TaskRecord } from '../task/task-record.ts';
import { type LogQuery, readLog } from './log-reader.ts';
import { type LogStorage, logSource } from './log-source.ts';

export interface StartsQuery extends LogQuery {
  /**
   * A container's runs are numbered, and each restart begins a new run. This is the number of the first run
   * whose log is read.
   */
  start: number;
  /**
   * Whether to continue with the log of the container's next run when the container restarts. Applies only if
   * `follow` is set.
   */
  restarts: boolean;
}

const pollMs = 200;

export async function* readStarts(
  { record, container }: { record: TaskRecord; container: ContainerRecord },
  query: StartsQuery,
  { place, signal, clock }: { place: LogStorage; signal: AbortSignal; clock: Clock },
): AsyncGenerator<Buffer> {
  let { start, limitBytes: leftBytes = Number.POSITIVE_INFINITY, ...rest } = query;
  for (;;) {
    let source = await logSource({ record, container, start }, place);
    // Each run of a container has its own log file. The agent increments the container's run count before it
    // creates the new run's file. That file may therefore not exist yet, so wait for it.
    while (query.follow && source.files.length === 0 && source.isLive() && !signal.aborted) {
      await sleep(clock, pollMs, signal);
      source = await logSource({ record, container, start }, place);
    }
    for await (const bytes of readLog(source, { ...rest, limitBytes: leftBytes }, { signal, clock })) {
      leftBytes -= bytes.length;
      yield bytes;
    }
    if (!query.follow || !query.restarts || leftBytes <= 0) return;
    while (container.starts - 1 <= start) {
      if (signal.aborted || container.life.state === 'ended' || record.stop) return;
      await sleep(clock, pollMs, signal);
    }
    start++;
    // tailLines and sinceMs apply only to the first container run that is read. The logs of later runs, after
    // a restart, are read in full.
    const { tailLines: _lines, sinceMs: _since, ...always } = rest;
    rest = always;
  }
}
