/**
 * The stream behind `gantry logs --follow` for a job or a label selector: the logs of all its tasks, merged.
 */
import {
  catchError,
  concat,
  distinct,
  filter,
  map,
  mergeMap,
  NEVER,
  type Observable,
  of,
  switchMap,
  take,
  takeUntil,
} from 'rxjs';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { transientReasons, waitForObject } from '../objects/object-wait.ts';
import { byName } from '../objects/task-name.ts';
import { aborted, reconnect, request, type WatchContext } from './streams.ts';
import {
  failedByDeletion,
  type LogQuery,
  type LogSource,
  logLines,
  logSources,
  whenStarted,
  willNeverStart,
} from './task-logs.ts';

export interface LogSelection {
  namespace: string;
  labelSelector: string;
  /** The name of a job. If set, the stream ends once that job has finished and all its logs have been emitted. */
  job?: string;
  containers: Parameters<typeof logSources>[1];
}

/**
 * A log line, or an error from reading one container's log. The error is emitted as an ordinary event,
 * because failing the stream would also stop the other containers' logs.
 */
export type LogEvent =
  { type: 'line'; source: LogSource; line: string } | { type: 'failed'; source: LogSource; error: unknown };

const retryMs = 1000;

/**
 * Streams the logs of all selected tasks as one stream, including tasks that are created later. Nothing is
 * buffered: the next line is read only after the subscriber has handled the previous line.
 */
export function mergedLogs(
  context: WatchContext,
  selection: LogSelection,
  query: LogQuery,
): Observable<LogEvent> {
  return selectedTasks(context, selection).pipe(
    mergeMap((task) => logSources(task, selection.containers)),
    filter((source) => !willNeverStart(source)),
    mergeMap((source) => containerLog(context, source, query)),
    takeUntil(aborted(context.signal)),
  );
}

function containerLog(context: WatchContext, source: LogSource, query: LogQuery): Observable<LogEvent> {
  return request((signal) => whenStarted({ ...context, signal }, source)).pipe(
    switchMap((started) => request((signal) => logLines(context, started, query, signal))),
    map((line): LogEvent => ({ type: 'line', source, line })),
    catchError((error: unknown) =>
      request(() => failedByDeletion(context, source, error)).pipe(
        filter((isDeleted) => !isDeleted),
        map((): LogEvent => ({ type: 'failed', source, error })),
      ),
    ),
  );
}

/** Emits each matching task once, including tasks created later. */
function selectedTasks(
  context: WatchContext,
  { namespace, labelSelector, job }: LogSelection,
): Observable<Task> {
  const { client, clock } = context;
  const list = request((signal) => client.list(Task, { namespace, labelSelector, signal }));
  const watch = (resourceVersion: string): Observable<Task[]> =>
    request((signal) => client.watch(Task, { namespace, labelSelector, resourceVersion, signal })).pipe(
      map((event) => (event.type === 'ADDED' || event.type === 'MODIFIED' ? [event.object] : [])),
    );
  const retried = (batches: Observable<Task[]>): Observable<Task[]> =>
    batches.pipe(
      reconnect(clock, retryMs, transientReasons),
      filter((batch) => Array.isArray(batch)),
    );
  const live = list.pipe(
    switchMap(({ items, metadata }) => concat(of(items), watch(metadata.resourceVersion))),
  );
  const ended = job === undefined ? NEVER : jobEnded(context, { namespace, name: job });
  // The watch may report that the job has finished before it reports the job's last tasks. List the tasks
  // once more, so that no log is missed.
  const remaining = retried(list.pipe(map(({ items }) => items))).pipe(take(1));
  return concat(retried(live).pipe(takeUntil(ended)), remaining).pipe(
    mergeMap((tasks) => tasks.toSorted(byName)),
    distinct(({ metadata }) => metadata.uid),
  );
}

function jobEnded(
  { client, clock }: WatchContext,
  key: { namespace: string; name: string },
): Observable<unknown> {
  const hasEnded = (job: Job | undefined): boolean => !job || isFinished(job);
  return request((signal) => waitForObject(client, { resource: Job, key }, hasEnded, { clock, signal })).pipe(
    // Ignore errors, so that a user who may not watch the job can still follow the logs of its tasks.
    catchError(() => NEVER),
  );
}
