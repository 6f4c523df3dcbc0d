/**
 * Copies the standard output or standard error of one task.
 *
 * Invariant: each byte is delivered once and in order, also across lost connections, while the node has the
 * whole log. The last request starts after the task has ended, so a short task loses nothing.
 */
import { Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { objectPath, type Query, withQuery } from '../../client/resource-path.ts';
import { sleep } from '../../lib/clock.ts';
import { LinkedAbort } from '../../lib/linked-abort.ts';
import { transientReasons } from '../objects/object-wait.ts';
import type { WatchContext } from '../watch/streams.ts';
import { containerName } from './run-job.ts';

export type OutputStream = 'stdout' | 'stderr';

export interface OutputSource {
  task: Task;
  stream: OutputStream;
  /** Aborts when the task has terminated or was deleted. */
  ended: AbortSignal;
  write(bytes: Buffer): Promise<void>;
  /** Called when output may be missing or repeated. */
  onGap(): void;
}

const retryMs = 1000;
/**
 * How long to wait, after a log stream ends, for the task's status to show that the task has ended. If the
 * status does not change, the node closed the stream early.
 */
const endReportMs = 10_000;
/** How many times to request the log of an ended task, whose node may be gone for good. */
const maxLastTries = 10;
/** How long the stream of an ended task may be silent. A lost node never closes it. */
const maxSilenceMs = 30_000;
/** Beyond this size, the node may have deleted the start of the log, and offsets no longer apply. */
const rotatedBytes = 20 * 1024 ** 2;

interface Position {
  bytes: number;
  /** When the last bytes arrived. */
  timeMs: number;
}

/** Throws the API server's error if the rest of the output cannot be read. */
export async function copyOutput(context: WatchContext, source: OutputSource): Promise<void> {
  const { clock, signal } = context;
  const position: Position = { bytes: 0, timeMs: 0 };
  let isWhole = false;
  for (let lastTries = 0; !signal.aborted; ) {
    const isLast = source.ended.aborted;
    try {
      isWhole = await copyOnce(context, source, position);
      if (isLast && isWhole) return;
      if (isLast && ++lastTries >= maxLastTries) return source.onGap();
      await sleep(clock, endReportMs, source.ended);
      if (isWhole && source.ended.aborted && position.bytes > rotatedBytes) return;
    } catch (error) {
      // NotFound means that there is no output to lose: a node keeps a deleted task's log unless it is empty.
      if (isLast && isWhole && hasReason(error, 'NotFound')) return;
      isWhole = false;
      const isTransient = hasReason(error, ...transientReasons, 'TooManyRequests', 'InternalError');
      if (isLast && (!isTransient || ++lastTries >= maxLastTries)) throw error;
      if (hasReason(error, 'Forbidden', 'Unauthorized')) throw error;
      await sleep(clock, retryMs, signal);
    }
  }
}

/** Copies the output of one log request. Returns false if the request was aborted, as after a long silence. */
async function copyOnce(
  { client, clock, signal }: WatchContext,
  source: OutputSource,
  position: Position,
): Promise<boolean> {
  const { task, ended } = source;
  const resumption = resumptionOf(position, ended.aborted);
  if ('sinceTime' in resumption) source.onGap();
  let skip = 'follow' in resumption && !('sinceTime' in resumption) ? position.bytes : 0;
  const path = withQuery(objectPath(Task, task.metadata, 'log'), {
    container: containerName,
    stream: source.stream === 'stdout' ? 'Stdout' : 'Stderr',
    // With the task's UID and node, the log is still served after the task has been deleted.
    uid: task.metadata.uid,
    node: task.spec.nodeName,
    ...resumption,
  });
  const request = new LinkedAbort(signal);
  let isSilent = false;
  let isWriting = false;
  const check = (): void => {
    if (isSilent && !isWriting) request.abort();
    isSilent = ended.aborted;
    timer = clock.after(maxSilenceMs / 2, check);
  };
  let timer = clock.after(maxSilenceMs / 2, check);
  try {
    for await (const chunk of client.stream(path, request.signal)) {
      const fresh = chunk.subarray(skip);
      skip -= chunk.length - fresh.length;
      position.bytes += fresh.length;
      position.timeMs = clock.now();
      isWriting = true;
      if (fresh.length > 0) await source.write(fresh);
      isWriting = isSilent = false;
    }
    return !request.signal.aborted;
  } finally {
    timer.cancel();
    request.release();
  }
}

function resumptionOf({ bytes, timeMs }: Position, hasEnded: boolean): Query {
  if (bytes > rotatedBytes) return { follow: true, sinceTime: new Date(timeMs).toISOString() };
  return hasEnded && bytes > 0 ? { offsetBytes: bytes } : { follow: true };
}
