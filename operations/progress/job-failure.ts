/** Explains why a followed job cannot proceed: a failed dependency, an exit code, and the last log lines. */

import { readDependencies, unmetDependencies } from '../../api/kinds/jobs/dependencies.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { dependencyWait, desiredTaskCount, taskExitedReason } from '../../api/kinds/jobs/job-state.ts';
import { Job, Task } from '../../api/kinds/resources.ts';
import { containerStatusesOf } from '../../api/kinds/tasks/container-health.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import { messageOf } from '../../lib/errors.ts';
import type { WatchContext } from '../watch/streams.ts';
import { type LogSource, logLines } from '../watch/task-logs.ts';
import { hiddenLogNote, safeLine, secretValuesOf, withoutProgramText } from '../why/redaction.ts';
import type { Progress } from './progress.ts';

/** How many log lines to show. This is enough to include the error message above an ordinary stack trace. */
const tailLines = 30;
const logTimeoutMs = 5000;

/** The jobs that the caller follows at the same time, by key. Each promise resolves once the result is reported. */
export type FollowedJobs = ReadonlyMap<string, Promise<unknown>>;

/** Adds details to the progress of a job that looks stuck. */
export async function explainStuck(
  context: WatchContext,
  job: Job,
  { progress, followed }: { progress: Progress; followed: FollowedJobs | undefined },
): Promise<Progress> {
  const withLines = (lines: readonly string[]): Progress => ({
    ...progress,
    text: [progress.text, ...lines].join('\n  '),
  });
  const wait = dependencyWait(job);
  const hasExited = job.spec.type === 'Batch' || job.status.problem?.reason === taskExitedReason;
  if (!wait || job.spec.suspend) return hasExited ? withLines(await lastExit(context, job)) : progress;
  const { namespace } = job.metadata;
  const jobNamed = await readDependencies(job, (name) =>
    context.client.get(Job, { namespace, name }).catch(undefinedIfNotFound),
  );
  const [worst] = unmetDependencies(job, jobNamed);
  // The job's condition is stale if the dependencies disagree with it, as when a failed run has just been replaced.
  if (!worst || worst.reason !== wait.reason)
    return { state: 'underway', text: 'waiting for the job controller to check its dependencies' };
  const failed = worst.reason === 'DependencyFailed' ? jobNamed(worst.job) : undefined;
  const report = failed?.spec.type === 'Batch' ? followed?.get(`${namespace}/${worst.job}`) : undefined;
  await report;
  return withLines([...(failed && !report ? await lastExit(context, failed) : []), versionText(job)]);
}

function versionText(job: Job): string {
  const { released, readyReplicas = 0, running = 0 } = job.status;
  if (!released) return 'The job has not started.';
  const state = running > 0 ? 'is still running' : 'stays in place';
  return `The previous version ${state}: ${readyReplicas} of ${desiredTaskCount(job)} tasks are ready.`;
}

/** Describes the job's most recent container failure, if there is one. */
async function lastExit(
  context: WatchContext,
  { metadata: { namespace, name, uid } }: Job,
): Promise<string[]> {
  const { items } = await context.client.list(Task, { namespace, labelSelector: `${jobNameLabel}=${name}` });
  return lastExitAmong(
    context,
    items.filter((task) => controllerOf(task)?.uid === uid),
  );
}

/** Describes the most recent container failure of the tasks, with the end of its log. */
export async function lastExitAmong(context: WatchContext, tasks: readonly Task[]): Promise<string[]> {
  const exits = tasks.flatMap(failedContainers);
  const [last] = exits.sort((left, right) => right.finishedAt.localeCompare(left.finishedAt));
  if (!last) return [];
  const head = `task/${last.task.metadata.name}: ${exitText(last)}`;
  try {
    const secrets = await secretValuesOf(last.task, context.client);
    if (!secrets) return [`${head}; ${hiddenLogNote}`];
    const lines = await logTail(context, last);
    return lines.length === 0
      ? [head]
      : [`${head}; its last log lines:`, ...lines.map((line) => `  ${safeLine(line, secrets)}`)];
  } catch (error) {
    return [`${head}; cannot read its log: ${messageOf(error)}`];
  }
}

interface Exit extends LogSource {
  exitCode: number;
  reason: string;
  finishedAt: string;
  /** Whether the container has been restarted since. */
  previous: boolean;
}

function exitText({ task, container, exitCode, reason }: Exit): string {
  const message = withoutProgramText(task.status.message ?? '').trim();
  if (!message)
    return `container ${container} exited with code ${exitCode}${reason === 'Error' ? '' : ` (${reason})`}`;
  return message.includes(`code ${exitCode}`) ? message : `${message} (exit code ${exitCode})`;
}

function failedContainers(task: Task): Exit[] {
  // Sidecars are killed after the container that failed, so their exit codes explain nothing.
  const sidecars = task.spec.initContainers?.filter(({ restartPolicy }) => restartPolicy === 'Always') ?? [];
  return containerStatusesOf(task).flatMap(({ name, state, lastState }): Exit[] => {
    const {
      exitCode = 0,
      reason = 'Error',
      finishedAt = '',
    } = state.terminated ?? lastState?.terminated ?? {};
    if (exitCode === 0 || reason === 'ContainerNotStarted' || sidecars.some((one) => one.name === name))
      return [];
    return [{ task, container: name, exitCode, reason, finishedAt, previous: state.running !== undefined }];
  });
}

async function logTail(context: WatchContext, exit: Exit): Promise<string[]> {
  const timeout = new AbortController();
  const timer = context.clock.after(logTimeoutMs, () => timeout.abort());
  const query = { follow: false, previous: exit.previous, timestamps: false, tailLines };
  const lines: string[] = [];
  try {
    for await (const line of logLines(
      context,
      exit,
      query,
      AbortSignal.any([context.signal, timeout.signal]),
    ))
      lines.push(line);
    return lines;
  } finally {
    timer.cancel();
  }
}
