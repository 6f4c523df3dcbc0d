/** Follows the job of a run until it has finished and all output of its tasks has been delivered. */
import { setMaxListeners } from 'node:events';
import {
  concat,
  filter,
  firstValueFrom,
  from,
  ignoreElements,
  map,
  merge,
  type Observable,
  of,
  switchMap,
  takeUntil,
  tap,
} from 'rxjs';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import type { ApiError } from '../../api/meta/api-error.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import { messageOf } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { LinkedAbort } from '../../lib/linked-abort.ts';
import { repeat } from '../../lib/poll.ts';
import { transientReasons, waitForObject } from '../objects/object-wait.ts';
import { aborted, reconnect, request, type WatchContext } from '../watch/streams.ts';
import { outcomeOf, type RunOutcome, type TaskEnd, taskEndOf, whyWaiting } from './run-outcome.ts';
import { copyOutput, type OutputStream } from './task-output.ts';

export type RunEvent =
  | { type: 'waiting'; reason: string }
  | { type: 'started'; task: Task }
  /** Emitted after all output of the task has been delivered. */
  | { type: 'ended'; task: Task; end: TaskEnd }
  | { type: 'outputLost'; task: Task; reason: string }
  | { type: 'disconnected'; reason: string }
  | { type: 'reconnected' };

export interface RunListener {
  onEvent(event: RunEvent): void;
  /** No more output of this stream is read until the promise resolves. */
  onOutput(task: Task, stream: OutputStream, bytes: Buffer): Promise<void>;
}

const retryMs = 1000;
/** How often to check why the job waits. A reason is reported once two checks in a row have found it. */
const waitCheckMs = 1000;
const quietAfterStartMs = 5000;
/** A reason that differs only in its numbers, such as the progress of a pull, is repeated at most this often. */
const sameReasonMs = 30_000;
/** How many tasks have their output streamed at once. The output of further tasks waits on their nodes. */
const maxFollowedTasks = 200;

/** Returns undefined if the signal aborts first. A lost connection is retried without limit. */
export async function followRun(
  context: WatchContext,
  submitted: Job,
  listener: RunListener,
): Promise<RunOutcome | undefined> {
  const life = new LinkedAbort(context.signal);
  setMaxListeners(0, life.signal);
  const own = { ...context, signal: life.signal };
  const tasks = new RunTasks(own, submitted, listener);
  let job: Job | undefined = submitted;
  const until = <T>(stream: Observable<T>) =>
    firstValueFrom(stream.pipe(takeUntil(aborted(life.signal))), { defaultValue: undefined });
  void reportWaits(
    own,
    () => (job && !tasks.hasJustStartedOne ? whyWaiting(job, tasks.live, own.clock.now()) : undefined),
    listener,
  );
  try {
    const finished = request((signal) =>
      followJob({ ...own, signal }, submitted, {
        onEvent: (event) => listener.onEvent(event),
        onState: (state) => (job = state),
      }),
    );
    await until(merge(tasks.changes().pipe(ignoreElements()), finished));
    // Keep watching until all tasks have ended, because the job may be reported as finished before its last tasks are.
    await until(tasks.changes().pipe(filter(() => tasks.live.length === 0)));
    await until(from(tasks.delivered()));
    return context.signal.aborted ? undefined : outcomeOf(job, tasks.failures);
  } finally {
    life.abort();
    life.release();
  }
}

/** Resolves when the job has finished or is gone. Reports each state, and each loss and return of the connection. */
function followJob(
  { client, clock, signal }: WatchContext,
  { metadata }: Job,
  { onEvent, onState }: Pick<RunListener, 'onEvent'> & { onState(job: Job | undefined): void },
): Promise<unknown> {
  let isConnected = true;
  const hasEnded = (job: Job | undefined): boolean => {
    if (!isConnected) onEvent({ type: 'reconnected' });
    isConnected = true;
    onState(job);
    return !job || isFinished(job);
  };
  const onRetry = ({ reason, message }: ApiError): void => {
    // Do not report a disconnection for an expired watch, which is routine.
    if (!isConnected || reason === 'Expired') return;
    isConnected = false;
    onEvent({ type: 'disconnected', reason: message });
  };
  return waitForObject(client, { resource: Job, key: metadata }, hasEnded, { clock, signal, onRetry });
}

async function reportWaits(
  { clock, signal }: WatchContext,
  currentReason: () => string | undefined,
  { onEvent }: RunListener,
): Promise<void> {
  const shapeOf = (text: string): string => text.replace(/[\d.]+/g, '');
  let last = { reason: '', atMs: 0 };
  let previous: string | undefined;
  const report = (): void => {
    const reason = currentReason();
    const atMs = clock.monotonicMs();
    const isSteady = reason !== undefined && shapeOf(reason) === previous;
    previous = reason && shapeOf(reason);
    if (!isSteady || reason === last.reason) return;
    if (shapeOf(reason) === shapeOf(last.reason) && atMs - last.atMs < sameReasonMs) return;
    last = { reason, atMs };
    onEvent({ type: 'waiting', reason });
  };
  await repeat(report, { clock, intervalMs: waitCheckMs, signal });
}

interface LiveTask {
  task: Task;
  ended: AbortController;
  output?: Promise<void>;
}

/** Tracks the tasks of one job, and copies the output of each. */
class RunTasks {
  readonly failures: { task: Task; exitCode: number }[] = [];
  readonly #context: WatchContext;
  readonly #job: Job;
  readonly #listener: RunListener;
  readonly #live = new Map<string, LiveTask>();
  /** The ended tasks, by UID. Each promise resolves when the task's output and its end have been reported. */
  readonly #ended = new Map<string, Promise<void>>();
  readonly #slots = new InFlightLimit(maxFollowedTasks);
  #lastStartMs = Number.NEGATIVE_INFINITY;

  constructor(context: WatchContext, job: Job, listener: RunListener) {
    this.#context = context;
    this.#job = job;
    this.#listener = listener;
  }

  get live(): Task[] {
    return [...this.#live.values()].map(({ task }) => task);
  }

  /** Whether a task started recently. A gap between the short tasks of an array must not be reported as a wait. */
  get hasJustStartedOne(): boolean {
    return this.#context.clock.monotonicMs() - this.#lastStartMs < quietAfterStartMs;
  }

  /** Lists and watches the tasks, and emits after each change. */
  changes(): Observable<unknown> {
    const { client, clock } = this.#context;
    const { namespace, name } = this.#job.metadata;
    const selection = { namespace, labelSelector: `${jobNameLabel}=${name}` };
    return request((signal) => client.list(Task, { ...selection, signal })).pipe(
      tap(({ items }) => this.#replace(items)),
      switchMap(({ metadata: { resourceVersion } }) => {
        const events = request((signal) =>
          client.watch(Task, { ...selection, resourceVersion, signal }),
        ).pipe(
          map((event) =>
            event.type === 'BOOKMARK' ? undefined : this.#update(event.object, event.type === 'DELETED'),
          ),
        );
        return concat(of(undefined), events);
      }),
      reconnect(clock, retryMs, transientReasons),
      filter((change) => change === undefined),
    );
  }

  async delivered(): Promise<void> {
    await Promise.all(this.#ended.values());
  }

  #replace(tasks: readonly Task[]): void {
    const listed = new Set(tasks.map(({ metadata }) => metadata.uid));
    for (const task of this.live) if (!listed.has(task.metadata.uid)) this.#update(task, true);
    const finishTime = ({ status }: Task): string => status.finishTime ?? '';
    for (const task of tasks.toSorted((left, right) => finishTime(left).localeCompare(finishTime(right))))
      this.#update(task, false);
  }

  #update(task: Task, isDeleted: boolean): void {
    const { uid = '' } = task.metadata;
    if (controllerOf(task)?.uid !== this.#job.metadata.uid || this.#ended.has(uid)) return;
    const live = this.#live.get(uid) ?? { task, ended: new AbortController() };
    live.task = task;
    this.#live.set(uid, live);
    // A task on an unreachable node does not report its end, and must not hold up the result.
    const isLost = task.status.phase === 'Unknown' && task.metadata.deletionTimestamp !== undefined;
    const hasEnded = isDeleted || isLost || isTerminal(task.status.phase);
    if (hasEnded) live.ended.abort();
    if (hasRun(task)) live.output ??= this.#copy(live);
    if (!hasEnded) return;
    const end = taskEndOf(task);
    if (end.type === 'failed') this.failures.push({ task, exitCode: end.exitCode });
    this.#live.delete(uid);
    const report = (): void => this.#listener.onEvent({ type: 'ended', task, end });
    this.#ended.set(uid, Promise.resolve(live.output).then(report));
  }

  async #copy({ task, ended }: LiveTask): Promise<void> {
    const { onEvent, onOutput } = this.#listener;
    this.#lastStartMs = this.#context.clock.monotonicMs();
    onEvent({ type: 'started', task });
    const lost = (reason: string): void => onEvent({ type: 'outputLost', task, reason });
    const copy = (stream: OutputStream): Promise<void> =>
      copyOutput(this.#context, {
        task,
        stream,
        ended: ended.signal,
        write: (bytes) => onOutput(task, stream, bytes),
        onGap: () => lost(`its ${stream} was interrupted`),
      }).catch((error: unknown) => lost(`cannot read its ${stream}: ${messageOf(error)}`));
    await this.#slots.run(() => Promise.all([copy('stdout'), copy('stderr')]));
  }
}

function hasRun({ status }: Task): boolean {
  const { running, terminated } = status.containerStatuses?.[0]?.state ?? {};
  if (running) return true;
  return (
    terminated !== undefined &&
    !['ContainerCannotRun', 'ContainerNotStarted'].includes(terminated.reason ?? '')
  );
}
