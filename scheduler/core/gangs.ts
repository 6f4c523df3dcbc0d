/**
 * Tracks, for each job, which gang members are assumed, bound or succeeded. Maintained by the cluster state.
 */

/**
 * The state of a gang member. `assumed` means scheduled but not yet confirmed by the API server. Terminating
 * members are not tracked.
 */
export type Standing = 'assumed' | 'bound' | 'succeeded';

export type GangCount = Readonly<Record<Standing, number>>;

export class Gangs {
  readonly #standings = new Map<string, Map<string, Standing>>();
  /** The job of each gang member, by task UID. */
  readonly #jobs = new Map<string, string>();
  /**
   * The number of succeeded tasks in each job's status, which is needed because succeeded tasks may be
   * deleted.
   */
  readonly #succeeded = new Map<string, number>();

  /** Records a member's state and returns whether the member is new. */
  set(job: string, uid: string, standing: Standing): boolean {
    const members = this.#standings.get(job) ?? new Map<string, Standing>();
    const isNew = !members.has(uid);
    this.#standings.set(job, members.set(uid, standing));
    this.#jobs.set(uid, job);
    return isNew;
  }

  remove(uid: string): void {
    const job = this.#jobs.get(uid);
    if (job === undefined) return;
    this.#jobs.delete(uid);
    const members = this.#standings.get(job);
    members?.delete(uid);
    if (members?.size === 0) this.#standings.delete(job);
  }

  /** Records the job's number of succeeded tasks and returns whether it changed. */
  setSucceeded(job: string, count: number): boolean {
    const before = this.#succeeded.get(job) ?? 0;
    if (count > 0) this.#succeeded.set(job, count);
    else this.#succeeded.delete(job);
    return count !== before;
  }

  count(job: string): GangCount {
    const counts = { assumed: 0, bound: 0, succeeded: 0 };
    for (const standing of this.#standings.get(job)?.values() ?? []) counts[standing]++;
    counts.succeeded = Math.max(counts.succeeded, this.#succeeded.get(job) ?? 0);
    return counts;
  }

  /** Yields the UIDs of the gang members that are assumed or bound to a node. */
  *placed(job: string): Iterable<string> {
    for (const [uid, standing] of this.#standings.get(job) ?? []) if (standing !== 'succeeded') yield uid;
  }
}
