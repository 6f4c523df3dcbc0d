/**
 * Tracks the gang members of each job that are bound, have succeeded, or are assumed (scheduled, but not yet
 * confirmed by the API server). The scheduler's cluster state keeps this information up to date.
 */
import { deleteFromGroup } from '../../lib/maps.ts';

/**
 * The state of a gang member. `assumed` means scheduled but not yet confirmed by the API server. Terminating
 * members are not tracked.
 */
export type MemberState = 'assumed' | 'bound' | 'succeeded';

export type GangCount = Readonly<Record<MemberState, number>>;

export class Gangs {
  readonly #memberStates = new Map<string, Map<string, MemberState>>();
  /** The job of each gang member, by task UID. */
  readonly #jobs = new Map<string, string>();
  /**
   * The number of succeeded tasks of each job, as reported in the job's status. Counting Task objects is not
   * enough, because succeeded tasks may be deleted.
   */
  readonly #succeeded = new Map<string, number>();

  /** Records the state of one task of a gang. Returns true if the task was not recorded before. */
  set(job: string, uid: string, memberState: MemberState): boolean {
    const members = this.#memberStates.get(job) ?? new Map<string, MemberState>();
    const isNew = !members.has(uid);
    this.#memberStates.set(job, members.set(uid, memberState));
    this.#jobs.set(uid, job);
    return isNew;
  }

  remove(uid: string): void {
    const job = this.#jobs.get(uid);
    if (job === undefined) return;
    this.#jobs.delete(uid);
    deleteFromGroup(this.#memberStates, job, uid);
  }

  /** Records how many of the job's tasks have succeeded. Returns whether that number changed. */
  setSucceeded(job: string, count: number): boolean {
    const before = this.#succeeded.get(job) ?? 0;
    if (count > 0) this.#succeeded.set(job, count);
    else this.#succeeded.delete(job);
    return count !== before;
  }

  count(job: string): GangCount {
    const counts = { assumed: 0, bound: 0, succeeded: 0 };
    for (const memberState of this.#memberStates.get(job)?.values() ?? []) counts[memberState]++;
    counts.succeeded = Math.max(counts.succeeded, this.#succeeded.get(job) ?? 0);
    return counts;
  }

  /** Yields the UIDs of the gang members that are assumed or bound to a node. */
  *placed(job: string): Iterable<string> {
    for (const [uid, memberState] of this.#memberStates.get(job) ?? [])
      if (memberState !== 'succeeded') yield uid;
  }
}
