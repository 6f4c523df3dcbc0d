/**
 * Follows a rollout or a run to its end, for `apply --wait`, `rollout status` and `trigger --wait`. It polls,
 * because progress also depends on the current time and on other objects, and because that limits a large
 * rollout to two updates per second. For a job, a watch ends the last pause early.
 */
import { traitsOf } from '../../api/kinds/names.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import { poll } from '../../lib/poll.ts';
import { type WaitTarget, waitForObject } from '../objects/object-wait.ts';
import { shownName } from '../objects/resource-names.ts';
import type { WatchContext } from '../watch/streams.ts';
import { expiredRunProgress } from './expired-run.ts';
import { jobProgress, notRunningReasons } from './job-progress.ts';
import type { Progress } from './progress.ts';
import { type ReadContext, readProgress } from './readers.ts';

const pollMs = 500;
/** After this long without progress, the updates include the reasons why tasks are not running. */
const stalledMs = 5000;
const maximumReasons = 3;
/** With more concurrent jobs, only poll, because each watch holds a client connection that the polls need too. */
const maxWatchedJobs = 64;

export interface FollowOptions extends Omit<ReadContext, keyof WatchContext> {
  timeoutMs: number;
  /** How many objects the caller follows at the same time. */
  concurrency?: number;
  /** Receives each change, such as `job/web: 1 of 2 tasks up to date, 1 ready`. The text may have several lines. */
  onUpdate(text: string): void;
}

/**
 * Returns when the object is done. An outage of the API server does not end the wait, because the rollout
 * continues meanwhile. Throws one of these ApiErrors:
 * - NotFound, if the object does not exist, or is deleted or replaced by another of the same name. A run that its TTL
 *   has deleted counts by its result.
 * - Conflict, if it is stuck.
 * - Timeout, if the timeout expires or the context's signal aborts first.
 */
export async function followProgress(
  watchContext: WatchContext,
  target: WaitTarget<KubeObject>,
  { timeoutMs, concurrency = 1, onUpdate, ...options }: FollowOptions,
): Promise<void> {
  const context = { ...watchContext, ...options };
  const { clock, signal } = context;
  const name = shownName(target.resource, target.key.name);
  const read = progressReader(context, target);
  const shown = { summary: '', reasons: '', timeMs: 0 };
  const check = async (isLast: boolean): Promise<boolean> => {
    const { state, text, taskSelector } = await read();
    const readReasons = (): Promise<string[]> => blockingReasons(context, target.key.namespace, taskSelector);
    const summary = `${name}: ${text}`;
    if (state === 'stuck') throw new ApiError('Conflict', withReasons(summary, await readReasons()));
    if (summary !== shown.summary) {
      onUpdate(summary);
      Object.assign(shown, { summary, timeMs: clock.monotonicMs() });
    }
    if (state === 'done') return true;
    if (isLast) {
      const when = signal.aborted ? 'when interrupted' : `after ${Math.round(timeoutMs / 1000)} s`;
      throw new ApiError('Timeout', withReasons(`${summary} ${when}`, await readReasons()));
    }
    if (clock.monotonicMs() - shown.timeMs < stalledMs) return false;
    const reasons = await readReasons();
    if (reasons.join('\n') !== shown.reasons) onUpdate(withReasons(summary, reasons));
    Object.assign(shown, { reasons: reasons.join('\n'), timeMs: clock.monotonicMs() });
    return false;
  };
  const ended = new AbortController();
  const isWatched = traitsOf(target.resource).workload?.type === 'Job' && concurrency <= maxWatchedJobs;
  const onPause = isWatched ? wakeWhenDone({ ...context, signal: ended.signal }, target.key) : undefined;
  await poll(check, { clock, intervalMs: pollMs, timeoutMs, signal, onPause }).finally(() => ended.abort());
}

/** Returns a function that reads the object's progress. It throws NotFound if the object is deleted or replaced. */
function progressReader(
  context: ReadContext,
  { resource, key }: WaitTarget<KubeObject>,
): () => Promise<Progress> {
  let { uid } = key;
  let known = context.applied?.find(({ object }) => object.metadata.uid === uid)?.object;
  const read = async (): Promise<Progress> => {
    const object = await context.client.get(resource, key).catch((error: unknown) => {
      if (uid === undefined || !hasReason(error, 'NotFound')) throw error;
    });
    uid ??= object?.metadata.uid;
    if (object && object.metadata.uid === uid) {
      known = object as AnyObject;
      return readProgress(known, context);
    }
    const result = known && (await expiredRunProgress(context, { resource, object: known }));
    if (result) return result;
    throw new ApiError('NotFound', `${shownName(resource, key.name)} was ${object ? 'replaced' : 'deleted'}`);
  };
  return () => orIfUnreachable(read(), { state: 'underway', text: 'the API server is not responding' });
}

/** Returns an `onPause` for `poll`. Its first call starts a watch, which wakes the poll once the job looks done. */
function wakeWhenDone(
  { client, clock, signal, since }: ReadContext,
  key: WaitTarget<Job>['key'],
): (wake: () => void) => void {
  let endPause: (() => void) | undefined;
  const onState = (job: Job | undefined): boolean => {
    if (job && jobProgress(job, { since, nowMs: clock.now() }).state === 'done') endPause?.();
    return false;
  };
  return (wake) => {
    // Errors are ignored, because polling is enough for a user who may not watch jobs.
    if (!endPause) waitForObject(client, { resource: Job, key }, onState, { clock, signal }).catch(() => {});
    endPause = wake;
  };
}

/** Appends each reason that the summary lacks, on an indented line. */
function withReasons(summary: string, reasons: readonly string[]): string {
  return [summary, ...reasons.filter((reason) => !summary.includes(reason))].join('\n  ');
}

async function blockingReasons(
  { client, clock }: WatchContext,
  namespace: string | undefined,
  labelSelector: string | undefined,
): Promise<string[]> {
  if (!labelSelector) return [];
  const listed = client.list(Task, { namespace, labelSelector }).then(({ items }) => items);
  return notRunningReasons(await orIfUnreachable(listed, []), clock.now()).slice(0, maximumReasons);
}

function orIfUnreachable<T>(response: Promise<T>, fallback: T): Promise<T> {
  return response.catch((error: unknown) => {
    if (hasReason(error, 'ServiceUnavailable', 'Timeout')) return fallback;
    throw error;
  });
}
