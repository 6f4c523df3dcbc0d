/**
 * Holds each job's usage history in memory between reconciles. The first time a job is observed, its history
 * is restored from its status. A job created by a CronJob starts with the history of the previous run.
 */
import type { Recommendation } from '../../../api/kinds/autoscaling/job-sizing.ts';
import { CronJob, type Job, type Task } from '../../../api/kinds/resources.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';
import type { ObjectReader } from '../../../client/object-cache.ts';
import { evidenceOf } from './history.ts';
import { measuredUse } from './measured.ts';
import { type OomKill, oomKillsOf } from './oom-kills.ts';
import { maxObservationMs, type UsageHistory, withMeasured } from './usage-history.ts';

interface Known {
  uid: string | undefined;
  evidence: UsageHistory | undefined;
  /**
   * OOM kills before this time were already counted by the controller instance that was the leader before
   * this one.
   */
  sinceMs: number;
  kills: ReadonlySet<string>;
  refusal?: string;
}

export interface UsageObservation {
  jobs: ObjectReader<Job>;
  tasks: readonly Task[];
  nowMs: number;
}

export class UsageTracker {
  readonly #jobs = new Map<string, Known>();

  isTracking(key: string): boolean {
    return this.#jobs.has(key);
  }

  forget(key: string): void {
    this.#jobs.delete(key);
  }

  /**
   * Adds the tasks' latest usage to the job's history and returns the history, or undefined if nothing has
   * been measured yet.
   */
  observe(key: string, job: Job, { jobs, tasks, nowMs }: UsageObservation): UsageHistory | undefined {
    const { uid } = job.metadata;
    const before = this.#jobs.get(key);
    const known = before && before.uid === uid ? before : remembered(job, jobs, nowMs);
    const isNewKill = (kill: OomKill): boolean => !known.kills.has(kill.key) && kill.atMs >= known.sinceMs;
    // Each usage sample is weighted by the time since the job's history was last updated. A job without a
    // history has no such time, so its first samples count as five minutes of usage (`maxObservationMs`).
    const fromMs = known.evidence?.atMs ?? nowMs - maxObservationMs;
    const measured = measuredUse(tasks, { fromMs, toMs: nowMs }, isNewKill);
    const evidence = withMeasured(known.evidence, measured, nowMs);
    const kills = new Set(tasks.flatMap(oomKillsOf).map((kill) => kill.key));
    this.#jobs.set(key, { ...known, evidence, kills });
    return evidence;
  }

  refusalOf(key: string): string | undefined {
    return this.#jobs.get(key)?.refusal;
  }

  setRefusal(key: string, refusal: string | undefined): void {
    const known = this.#jobs.get(key);
    if (!known) return;
    const { refusal: _before, ...rest } = known;
    this.#jobs.set(key, { ...rest, ...(refusal === undefined ? {} : { refusal }) });
  }
}

function remembered(job: Job, jobs: ObjectReader<Job>, nowMs: number): Known {
  const { uid } = job.metadata;
  const own = job.status.recommendation ?? inherited(job, jobs);
  const restored = own && evidenceOf(own, nowMs);
  const kills = new Set<string>();
  if (!restored) return { uid, evidence: undefined, sinceMs: 0, kills };
  return { uid, evidence: restored.evidence, sinceMs: restored.writtenMs, kills };
}

/**
 * If a CronJob created this job, returns the most recent resource recommendation among that CronJob's jobs.
 */
function inherited(job: Job, jobs: ObjectReader<Job>): Recommendation | undefined {
  const owner = controllerOf(job);
  if (owner?.kind !== CronJob.kind || owner.apiVersion !== job.apiVersion) return undefined;
  const createdOf = ({ metadata }: Job): string => metadata.creationTimestamp ?? '';
  return jobs
    .ownedBy({ metadata: { uid: owner.uid } })
    .filter(({ status }) => status.recommendation !== undefined)
    .sort((left, right) => createdOf(left).localeCompare(createdOf(right)))
    .at(-1)?.status.recommendation;
}
