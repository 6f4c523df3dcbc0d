/**
 * Copies the output of a task whose node or API server is of a release that sends logs only as plain text. Each stream
 * needs a request of its own, and a request cannot resume, so it skips the bytes that were already delivered.
 *
 * Invariant: the output is exact unless the node may have cut the log, and `onLoss` is called in that case.
 */
import { Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { OutputStream } from '../../api/meta/streams/log-frames.ts';
import { objectPath } from '../../client/resource-path.ts';
import { allDone } from '../../lib/all-done.ts';
import { sleep } from '../../lib/clock.ts';
import { resumedLog } from '../watch/resumed-log.ts';
import type { WatchContext } from '../watch/streams.ts';
import { logQueryOf, type OutputSource } from './output-source.ts';

/** How long to wait before another request, while the task's status does not show that the task has ended. */
const retryMs = 2000;
/** How many times to request the log of an ended task, whose node may be gone for good. */
const maxLastTries = 10;
/** The size up to which such a node keeps a log whole, and the bytes that it adds to each line. */
const [wholeLogBytes, linePrefixBytes] = [40 * 1024 ** 2, 45];

/** Throws the API server's error if the rest of the output cannot be read. */
export async function copyUnframedOutput(context: WatchContext, source: OutputSource): Promise<void> {
  let logBytes = 0;
  const write: OutputSource['write'] = (stream, bytes) => {
    logBytes += bytes.length;
    for (let at = bytes.indexOf('\n'); at >= 0; at = bytes.indexOf('\n', at + 1)) logBytes += linePrefixBytes;
    return source.write(stream, bytes);
  };
  await allDone(
    (['stdout', 'stderr'] as const).map((stream) => copyStream(context, { ...source, write }, stream)),
  );
  if (logBytes > wholeLogBytes)
    source.onLoss('the cluster runs an earlier release, which cannot deliver this much output exactly');
}

/** The last request starts after the task has ended, because plain text does not tell whether the log was complete. */
async function copyStream(context: WatchContext, source: OutputSource, stream: OutputStream): Promise<void> {
  const { task, ended } = source;
  const query = { ...logQueryOf(task), stream: stream === 'stdout' ? 'Stdout' : 'Stderr', follow: true };
  const request = { path: objectPath(Task, task.metadata, 'log'), query, hasExited: () => ended.aborted };
  let delivered = 0;
  for (let lastTries = 0; !context.signal.aborted;) {
    const isLast = ended.aborted;
    try {
      let skip = delivered;
      for await (const { parts } of resumedLog(context, { ...request, mayRetry: () => false }))
        for (const { bytes } of parts) {
          const fresh = bytes.subarray(skip);
          skip -= bytes.length - fresh.length;
          delivered += fresh.length;
          if (fresh.length > 0) await source.write(stream, fresh);
        }
      if (isLast) return;
    } catch (error) {
      // A node keeps the log of a deleted task unless that log is empty.
      if (isLast && delivered === 0 && source.isDeleted() && hasReason(error, 'NotFound')) return;
      if (hasReason(error, 'Forbidden', 'Unauthorized') || (isLast && ++lastTries >= maxLastTries))
        throw error;
    }
    await sleep(context.clock, retryMs, isLast ? context.signal : ended);
  }
}
