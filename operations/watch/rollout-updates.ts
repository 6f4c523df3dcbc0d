/**
 * The stream behind `gantry rollout status` and `gantry apply --wait`. It polls, because progress also depends
 * on the current time, and because that limits a large rollout to two updates per second. A watch ends the last
 * pause early.
 */
import {
  catchError,
  concatMap,
  connect,
  defer,
  distinctUntilChanged,
  EMPTY,
  filter,
  finalize,
  last,
  map,
  merge,
  type Observable,
  repeat,
  Subject,
  share,
  skip,
  startWith,
  switchMap,
  take,
  takeUntil,
  takeWhile,
} from 'rxjs';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { ObjectKey } from '../../client/client.ts';
import type { Fetched } from '../objects/object-source.ts';
import { explainStuck, type FollowedJobs } from './job-failure.ts';
import { notRunningReasons, type Progress, progressOf } from './job-progress.ts';
import { objectStates } from './object-states.ts';
import { aborted, after, type WatchContext } from './streams.ts';
import { unobservedConfig } from './unobserved-config.ts';

const pollMs = 500;
/**
 * If a rollout makes no progress for this long, its status updates start to include the reasons why tasks are
 * not running.
 */
const stalledMs = 5000;
const maximumReasons = 3;
/** Each watch holds one of the client's connections, which the polls need too. */
const maxWatchedJobs = 64;

const unreachable: Progress = { state: 'underway', text: 'the API server is not responding' };

export interface Rollout {
  /** The name to show in messages, such as `job/web`. */
  name: string;
  progress(): Promise<Progress>;
  /** Emits when the rollout appears to be done, so that `progress` is called at once. */
  completions?: Observable<unknown>;
  /** Selects the tasks that can block the rollout. Unset if they run in other clusters. */
  tasks?: { namespace: string | undefined; labelSelector: string };
  timeoutMs: number;
}

export interface JobRollout {
  key: ObjectKey;
  /** The job's `metadata.generation` when the rollout being watched began, if known. */
  generation?: number;
  followed?: FollowedJobs;
  /** The objects that were applied with the job. Its ConfigMaps and Secrets among them must roll out too. */
  applied?: readonly Fetched[];
  timeoutMs: number;
}

export interface RolloutUpdate {
  /** The workload's name and rollout progress, such as `job/web: 1 of 2 tasks up to date, 1 ready`. */
  summary: string;
  /** Why tasks are not running. Only filled in while the rollout is stalled. */
  reasons: string[];
}

export function jobRollout(
  context: WatchContext,
  { key, generation, followed, applied = [], timeoutMs }: JobRollout,
): Rollout {
  const states =
    (followed?.size ?? 0) > maxWatchedJobs ? EMPTY : objectStates(context, { resource: Job, key });
  const progressNow = (job: Job): Progress =>
    progressOf(job, { since: generation, nowMs: context.clock.now() });
  return {
    name: `job/${key.name}`,
    progress: async () => {
      const job = await context.client.get(Job, key);
      const config = await unobservedConfig(context.client, job, applied);
      if (config) return { state: 'underway', text: `waiting for the job controller to observe ${config}` };
      const progress = progressNow(job);
      return progress.state === 'stuck' ? explainStuck(context, job, { progress, followed }) : progress;
    },
    completions: states.pipe(
      filter(
        (state) =>
          state.type === 'state' && state.object !== undefined && progressNow(state.object).state === 'done',
      ),
      // Polling is enough for a user who may not watch jobs.
      catchError(() => EMPTY),
    ),
    tasks: { namespace: key.namespace, labelSelector: `${jobNameLabel}=${key.name}` },
    timeoutMs,
  };
}

/**
 * Streams the progress of a rollout, and completes when the rollout is done. The stream fails with one of
 * these ApiErrors:
 * - NotFound, if the workload does not exist.
 * - Conflict, if the rollout is stuck.
 * - Timeout, if the wait ends before the rollout does. Either `rollout.timeoutMs` has passed, or the caller
 *   has canceled the wait through the context's AbortSignal.
 */
export function rolloutUpdates(context: WatchContext, rollout: Rollout): Observable<RolloutUpdate> {
  const readReasons = (): Promise<string[]> => blockingReasons(context, rollout.tasks);
  return polls(context, rollout).pipe(
    connect((all) => {
      const final = all.pipe(last());
      const steps = all.pipe(
        filter(({ state }) => state !== 'stuck'),
        map(({ summary }) => summary),
        distinctUntilChanged(),
        map((summary): RolloutUpdate => ({ summary, reasons: [] })),
      );
      const nextPoll = all.pipe(
        filter(({ isFinal }) => !isFinal),
        take(1),
      );
      const stalled = after(context.clock, stalledMs).pipe(
        switchMap(() => nextPoll),
        concatMap(async ({ summary }) => ({ summary, reasons: await readReasons() })),
        repeat(),
      );
      const stalls = steps.pipe(
        switchMap(() => stalled),
        // Report a stalled rollout only when the reasons for the stall change. `startWith` supplies a dummy
        // update with no reasons for the first comparison, so that nothing is reported until a reason is
        // known. `skip(1)` drops that dummy from the output.
        startWith<RolloutUpdate>({ summary: '', reasons: [] }),
        distinctUntilChanged((left, right) => left.reasons.join('\n') === right.reasons.join('\n')),
        skip(1),
        takeUntil(final),
      );
      const failure = final.pipe(
        filter(({ state }) => state !== 'done'),
        concatMap(async ({ state, summary }) => {
          if (state === 'stuck')
            throw new ApiError('Conflict', formatUpdate({ summary, reasons: await readReasons() }));
          const seconds = Math.round(rollout.timeoutMs / 1000);
          const when = context.signal.aborted ? 'when interrupted' : `after ${seconds} s`;
          const reasons = await readReasons();
          throw new ApiError('Timeout', formatUpdate({ summary: `${summary} ${when}`, reasons }));
        }),
      );
      return merge(steps, stalls, failure);
    }),
  );
}

/** Formats an update as its summary, followed by each reason that it lacks on an indented line. */
export function formatUpdate({ summary, reasons }: RolloutUpdate): string {
  return [summary, ...reasons.filter((reason) => !summary.includes(reason))].join('\n  ');
}

interface Poll {
  state: Progress['state'];
  summary: string;
  isFinal: boolean;
}

/**
 * Polls the progress of a rollout. When the timeout expires or the wait is aborted, it polls one last time,
 * so that the resulting error describes the rollout's latest state.
 */
function polls(
  { clock, signal }: WatchContext,
  { name, progress, completions = EMPTY, timeoutMs }: Rollout,
): Observable<Poll> {
  return defer(() => {
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    const remainingMs = (): number => deadlineMs - clock.monotonicMs();
    // The watch starts with the first pause, and stays open between pauses.
    const ended = new Subject<void>();
    const done = completions.pipe(
      takeUntil(ended),
      share({ resetOnRefCountZero: false, resetOnComplete: false }),
    );
    return defer(() => orIfUnreachable(progress(), unreachable)).pipe(
      repeat({ delay: () => merge(after(clock, Math.min(pollMs, remainingMs())), aborted(signal), done) }),
      map(({ state, text }) => ({
        state,
        summary: `${name}: ${text}`,
        isFinal: state !== 'underway' || remainingMs() <= 0 || signal.aborted,
      })),
      takeWhile(({ isFinal }) => !isFinal, true),
      finalize(() => ended.next()),
    );
  });
}

async function blockingReasons(
  { client, clock }: WatchContext,
  selection: Rollout['tasks'],
): Promise<string[]> {
  if (!selection) return [];
  const listed = client.list(Task, selection).then(({ items }) => items);
  return notRunningReasons(await orIfUnreachable(listed, []), clock.now()).slice(0, maximumReasons);
}

/**
 * Awaits an API response, and returns `fallback` if the API server is unreachable. This is not treated as an
 * error, because a rollout continues while the API server restarts.
 */
function orIfUnreachable<T>(response: Promise<T>, fallback: T): Promise<T> {
  return response.catch((error: unknown) => {
    if (hasReason(error, 'ServiceUnavailable', 'Timeout')) return fallback;
    throw error;
  });
}
