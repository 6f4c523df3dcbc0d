/**
 * Estimates how long the tasks of queued jobs run, from deadlines and from tasks that have succeeded. Pure
 * functions. Only jobs of the same namespace count as similar, so no tenant learns from another's tasks.
 */
import {
  isFinished,
  isWorkQueue,
  jobDeadlineMs,
  openIndexCount,
} from '../../../../api/kinds/jobs/job-state.ts';
import type { Job, Task } from '../../../../api/kinds/resources.ts';
import type { RunLimits } from '../../../../api/kinds/scheduling/run-limits.ts';
import { isTerminal } from '../../../../api/kinds/tasks/task-phase.ts';
import { taskLimitMs } from '../run-times.ts';

const never = Number.POSITIVE_INFINITY;
/** An allowance for the varying startup time of tasks, which matters for short ones. */
const slackMs = 10_000;

/** The remaining work of a job. A time or duration that is unknown is infinite. */
export interface Work {
  /** When each of the tasks that the queue has admitted or reserved will end. */
  endsMs: number[];
  /** The number of tasks that still have to run, in addition to those in `endsMs`. */
  tasksLeft: number;
  taskMs: number;
  /** When the job will exceed its deadline. For a job that has not started, `deadlineAfterMs` applies. */
  deadlineMs: number;
  deadlineAfterMs: number;
}

export class Durations {
  readonly #tasksOf: (job: Job) => readonly Task[];
  readonly #similar: ReadonlyMap<string, Job[]>;
  readonly #samples = new Map<string, number[]>();

  constructor(jobs: readonly Job[], tasksOf: (job: Job) => readonly Task[]) {
    this.#tasksOf = tasksOf;
    const experienced = jobs.filter(({ status }) => (status.succeeded ?? 0) > 0);
    this.#similar = Map.groupBy(experienced, programOf);
  }

  /** Returns the work of a job that has `admitted` tasks and would run `wanted` tasks at once. */
  workOf(
    job: Job,
    { admitted, wanted, limits }: { admitted: number; wanted: number; limits: RunLimits },
    nowMs: number,
  ): Work {
    const { spec } = job;
    const isBatch = spec.type === 'Batch';
    const limitMs = isBatch ? taskLimitMs(job, limits) : never;
    const samples = isBatch ? this.#samplesOf(job) : [];
    const taskMs = Math.min(expectedDurationMs(samples, 0), limitMs);
    const deadlineAfterMs = (spec.activeDeadlineSeconds ?? never) * 1000;
    const deadlineMs = jobDeadlineMs(job) ?? (admitted > 0 ? nowMs + deadlineAfterMs : never);
    const active = this.#tasksOf(job).filter((task) => !isTerminal(task.status.phase));
    const endsMs = Array.from({ length: admitted }, (_, at) => {
      const startMs = Date.parse(active[at]?.status.startTime ?? '') || nowMs;
      const expectedMs = startMs + expectedDurationMs(samples, nowMs - startMs);
      return Math.max(nowMs, Math.min(expectedMs, startMs + limitMs, deadlineMs));
    });
    const all = isBatch && !isWorkQueue(spec) ? openIndexCount(job) : wanted;
    const tasksLeft = wanted === 0 || isFinished(job) ? 0 : Math.max(0, all - admitted);
    return { endsMs, tasksLeft, taskMs, deadlineMs, deadlineAfterMs };
  }

  /** Returns the sorted durations of the job's succeeded tasks, or else of those of similar jobs. */
  #samplesOf(job: Job): number[] {
    const own = durationsOf(this.#tasksOf(job));
    if (own.length > 0 || this.#similar.size === 0) return own;
    const program = programOf(job);
    if (!this.#samples.has(program))
      this.#samples.set(program, durationsOf((this.#similar.get(program) ?? []).flatMap(this.#tasksOf)));
    return this.#samples.get(program)!;
  }
}

/** Returns the median of the sorted samples that are at least as long as a task has already run. */
function expectedDurationMs(samples: readonly number[], elapsedMs: number): number {
  const first = samples.findIndex((ms) => ms >= elapsedMs);
  if (first >= 0) return samples[(first + samples.length) >> 1]!;
  // If a task has already run twice as long as the longest sample, treat its duration as unknown.
  const longestMs = samples.at(-1);
  return longestMs === undefined || elapsedMs > 2 * longestMs + slackMs ? never : elapsedMs;
}

/** Returns a key that is equal for jobs of one namespace with the same images, commands and arguments. */
function programOf({ metadata, spec }: Job): string {
  const programs = spec.template.spec.containers.map(({ image, command, args }) => [image, command, args]);
  return JSON.stringify([metadata.namespace, programs]);
}

/** The times in a task's status are whole seconds, so a shorter task counts as one second. */
const shortestMs = 1000;

function durationsOf(tasks: readonly Task[]): number[] {
  return tasks
    .filter(({ status }) => status.phase === 'Succeeded')
    .map(({ status: { startTime = '', finishTime = '' } }) => Date.parse(finishTime) - Date.parse(startTime))
    .filter((ms) => ms >= 0)
    .map((ms) => Math.max(shortestMs, ms))
    .sort((left, right) => left - right);
}
