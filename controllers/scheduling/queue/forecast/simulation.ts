/**
 * Predicts when waiting jobs start, by running the admission algorithm at each time at which tasks are expected
 * to end. Pure functions.
 *
 * The simulation assumes that no job arrives and no task is preempted. A task of unknown duration never ends.
 */
import { averageAfter } from '../../../../api/kinds/scheduling/queue-borrowing.ts';
import { addAmounts, type ResourceAmounts } from '../../../../api/meta/quantity.ts';
import { allocateShares } from '../fair-share.ts';
import { Ledger, type QueueTerms } from '../ledger.ts';
import { type Applicant, type Ending, type Leftover, runMsOf } from '../shares.ts';
import type { Work } from './durations.ts';

/** The number of jobs at the front of each queue that one step considers. */
const jobsPerStep = 10;
/** How far back in a queue a step looks for smaller jobs that overtake those at the front. */
const lookahead = 100;
/** Bounds the simulated time. Long deadlines could otherwise add up to more than a timestamp can express. */
const horizonMs = 10 * 365 * 86_400_000;
/** Bounds the cost of a simulation: the number of jobs and queues that all its steps may examine in total. */
const budget = 20_000;
/** Planning a backfill examines all running tasks, of which this many cost as much as one job. */
const endsPerJob = 20;
/**
 * A step that uses more of `budget` than this makes the next step coarser: the simulation skips ahead by a further
 * tenth of the time simulated so far, and handles together all tasks that end by then.
 */
const costlyStep = 200;
/** Bounds the number of estimates, and with it the number of writes when all of them change. */
const maxStarts = 1000;

export interface SimulatedJob extends Work {
  applicant: Applicant;
  overdueAtMs: number;
  /** Whether the caller wants to know when the job starts. */
  isAsked: boolean;
}

export interface Scenario {
  queues: readonly QueueTerms[];
  /** The jobs in admission order. */
  jobs: readonly SimulatedJob[];
  /** What each queue uses apart from the tasks of `jobs`. */
  used: ReadonlyMap<string, ResourceAmounts>;
  nowMs: number;
}

export interface Prediction {
  /** The predicted start time of each requested job, by UID: when its queue admits its first tasks. */
  startsMs: ReadonlyMap<string, number>;
  /** False if the simulation stopped early, because it reached `budget`, `maxStarts` or `horizonMs`. */
  isComplete: boolean;
}

interface Progress {
  job: SimulatedJob;
  running: number;
  tasksLeft: number;
  deadlineMs: number;
  isBackfilled: boolean;
}

export function predictStarts(scenario: Scenario): Prediction {
  return new Simulation(scenario).run();
}

class Simulation {
  #queues: readonly QueueTerms[];
  /** What each queue uses for batch jobs, and for everything else. */
  readonly #used: ReadonlyMap<string, { batch: ResourceAmounts; other: ResourceAmounts }>;
  /** The usage after the latest admission, without the tasks that have ended since. */
  #ledger: Ledger;
  /** For each queue, the jobs that have tasks left to start. */
  readonly #lines: Progress[][];
  /** The tasks whose end time is known, sorted so that the earliest is last. Backfill knows only `latestMs`. */
  readonly #ends: { atMs: number; latestMs: number; progress: Progress; count: number }[];
  readonly #startsMs = new Map<string, number>();
  readonly #unstarted = new Set<Progress>();
  #nowMs: number;
  #spent = 0;

  constructor({ queues, jobs, used, nowMs }: Scenario) {
    this.#queues = queues;
    this.#used = new Map([...used].map(([name, amounts]) => [name, { batch: {}, other: { ...amounts } }]));
    this.#nowMs = nowMs;
    const all = jobs.map((job): Progress => {
      const { tasksLeft, deadlineMs, applicant } = job;
      return { job, running: 0, tasksLeft, deadlineMs, isBackfilled: applicant.isBackfilled === true };
    });
    for (const progress of all) this.#run(progress, progress.job.endsMs.length);
    this.#ledger = new Ledger(queues);
    for (const { queue, requests } of this.#usage()) this.#ledger.charge({ name: queue }, requests, 1);
    const unfinished = all.filter(({ tasksLeft }) => tasksLeft > 0);
    for (const progress of unfinished) if (progress.job.isAsked) this.#unstarted.add(progress);
    this.#lines = [...Map.groupBy(unfinished, ({ job }) => job.applicant.queue).values()];
    this.#ends = all
      .flatMap((progress) => {
        const { applicant, endsMs } = progress.job;
        const latest = endsMs.length > 0 ? applicant.endsMs?.() : undefined;
        return endsMs.map((atMs, at) => {
          return { atMs, latestMs: latest?.[at] ?? nowMs + runMsOf(applicant), progress, count: 1 };
        });
      })
      .filter(({ atMs }) => Number.isFinite(atMs))
      .sort((left, right) => right.atMs - left.atMs);
  }

  run(): Prediction {
    const fromMs = this.#nowMs;
    const isInBounds = (): boolean =>
      this.#spent < budget && this.#startsMs.size < maxStarts && this.#nowMs - fromMs < horizonMs;
    while (this.#unstarted.size > 0 && isInBounds()) {
      const before = this.#spent;
      if (this.#admit()) continue;
      if (this.#ends.length === 0) break;
      const nextMs = this.#ends.at(-1)!.atMs;
      this.#advanceTo(this.#spent - before > costlyStep ? nextMs + (nextMs - fromMs) / 10 : nextMs);
      while (this.#ends.length > 0 && this.#ends.at(-1)!.atMs <= this.#nowMs) {
        const { progress, count } = this.#ends.pop()!;
        this.#end(progress, count);
      }
    }
    return { startsMs: this.#startsMs, isComplete: isInBounds() };
  }

  #advanceTo(atMs: number): void {
    this.#queues = this.#queues.map((queue) => {
      const { past, halfLifeSeconds } = queue;
      if (!past || !halfLifeSeconds) return queue;
      const halfLives = (atMs - this.#nowMs) / 1000 / halfLifeSeconds;
      const account = this.#ledger.accountOf(queue);
      const own = averageAfter(past.own, account.borrowed(), halfLives);
      // Only a queue with children uses the average of its subtree.
      const subtree = averageAfter(past.subtree, account.path[1]!.borrowed(), halfLives);
      return { ...queue, past: { own, subtree } };
    });
    this.#nowMs = atMs;
  }

  /** Starts the tasks that the queues admit now. Returns whether that brought further jobs to the front. */
  #admit(): boolean {
    const fronts = this.#lines.map((line) => this.#frontOf(line));
    const candidates = fronts.flat();
    this.#spent += candidates.length + this.#queues.length;
    const { tasks, ledger, backfilled } = allocateShares({
      queues: this.#queues,
      jobs: candidates.map((progress) => applicantFor(progress, this.#nowMs)),
      launched: this.#usage(),
      endings: () => this.#endings(),
      nowMs: this.#nowMs,
    });
    this.#ledger = ledger;
    const served = new Set<string>();
    for (const progress of candidates) {
      const { uid, queue } = progress.job.applicant;
      const count = tasks.get(uid) ?? 0;
      progress.isBackfilled = backfilled.has(uid);
      if (count === 0) continue;
      this.#start(progress, count);
      served.add(queue);
    }
    this.#queues = this.#queues.map((queue) =>
      served.has(queue.name) ? { ...queue, lastAdmissionMs: this.#nowMs } : queue,
    );
    return fronts.some((front) => front.length >= jobsPerStep && front.some((one) => lacking(one) === 0));
  }

  #endings(): Ending[] {
    this.#spent += this.#ends.length / endsPerJob;
    return this.#ends.map(({ latestMs, progress, count }) => {
      const { queue, requests } = progress.job.applicant;
      return { queue, requests, count, atMs: latestMs };
    });
  }

  #usage(): Leftover[] {
    return [...this.#used].flatMap(([queue, { batch, other }]) => [
      { queue, requests: batch, willEnd: true },
      { queue, requests: other },
    ]);
  }

  /**
   * Returns the first jobs that want more tasks now and, if none of them fits, the first later job that does.
   * Removes jobs from the line that will never want more.
   */
  #frontOf(line: Progress[]): Progress[] {
    const front: Progress[] = [];
    let at = 0;
    for (; at < line.length && front.length < jobsPerStep; at++) {
      const progress = line[at]!;
      if (progress.tasksLeft === 0 || progress.deadlineMs <= this.#nowMs) line.splice(at--, 1);
      else if (lacking(progress) > 0) front.push(progress);
    }
    if (at === line.length || front.some((one) => this.#fits(one))) return front;
    const overtaking = line.slice(at, at + lookahead).find((one) => this.#fits(one));
    return overtaking ? [...front, overtaking] : front;
  }

  #fits(progress: Progress): boolean {
    if (lacking(progress) === 0 || progress.deadlineMs <= this.#nowMs) return false;
    const { queue: name, requests } = progress.job.applicant;
    return this.#ledger.headroom({ name }, requests) >= smallestGrant(progress);
  }

  #end(progress: Progress, count: number): void {
    const { queue: name, requests } = progress.job.applicant;
    this.#run(progress, -count);
    this.#ledger.charge({ name }, requests, -count);
  }

  #start(progress: Progress, count: number): void {
    const { applicant, taskMs, deadlineAfterMs } = progress.job;
    if (this.#unstarted.delete(progress)) this.#startsMs.set(applicant.uid, this.#nowMs);
    progress.deadlineMs = Math.min(progress.deadlineMs, this.#nowMs + deadlineAfterMs);
    progress.tasksLeft -= count;
    this.#run(progress, count);
    const atMs = Math.min(this.#nowMs + taskMs, progress.deadlineMs);
    if (!Number.isFinite(atMs)) return;
    const at = this.#ends.findLastIndex((end) => end.atMs >= atMs) + 1;
    this.#ends.splice(at, 0, { atMs, latestMs: this.#nowMs + runMsOf(applicant), progress, count });
  }

  #run(progress: Progress, count: number): void {
    const { queue, requests, isEndless } = progress.job.applicant;
    progress.running += count;
    addAmounts(this.#used.get(queue)![isEndless ? 'other' : 'batch'], requests, count);
  }
}

function lacking({ job, running, tasksLeft }: Progress): number {
  return Math.max(0, Math.min(job.applicant.wanted - running, tasksLeft));
}

function smallestGrant(progress: Progress): number {
  return Math.max(1, Math.min(progress.job.applicant.minMember - progress.running, lacking(progress)));
}

/** Returns an applicant for only the tasks that a job still lacks. Its running tasks count as fixed usage. */
function applicantFor(progress: Progress, nowMs: number): Applicant {
  const { applicant } = progress.job;
  const wanted = lacking(progress);
  const minMember = smallestGrant(progress);
  const isOverdue = nowMs >= progress.job.overdueAtMs && progress.running === 0;
  const { isBackfilled } = progress;
  return {
    ...applicant,
    wanted,
    minMember,
    isOverdue,
    isBackfilled,
    tasks: 0,
    reserved: 0,
    held: 0,
    endsMs: () => [],
  };
}
