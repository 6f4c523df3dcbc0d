/**
 * Reads a container's log. A container has a separate log for each run, and a restart begins a new run. The
 * reader can optionally follow the logs across restarts, until the container has terminated and will not
 * restart.
 */
import type { Clock } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';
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
  const polling = { clock, intervalMs: pollMs, signal };
  // Each run of a container has its own log file. The agent increments the container's run count before it
  // creates the new run's file. That file may therefore not exist yet, so wait for it.
  const readySource = async (isLast: boolean) => {
    const source = await logSource({ record, container, start }, place);
    return (isLast || !query.follow || source.files.length > 0 || !source.isLive()) && source;
  };
  const hasRestarted = (): boolean => container.starts - 1 > start;
  for (;;) {
    const source = (await poll(readySource, polling))!;
    for await (const bytes of readLog(source, { ...rest, limitBytes: leftBytes }, { signal, clock })) {
      leftBytes -= bytes.length;
      yield bytes;
    }
    if (!query.follow || !query.restarts || leftBytes <= 0) return;
    await poll(() => hasRestarted() || container.life.state === 'ended' || record.stop, polling);
    if (!hasRestarted()) return;
    start++;
    // tailLines and sinceMs apply only to the first container run that is read. The logs of later runs, after
    // a restart, are read in full.
    const { tailLines: _lines, sinceMs: _since, ...always } = rest;
    rest = always;
  }
}
