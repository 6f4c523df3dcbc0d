/**
 * The queue admission algorithm: decides how many tasks each queued job may run. Pure functions.
 *
 * 1. A job keeps the tasks that were admitted or reserved for it earlier, for as long as it needs them.
 * 2. Each queue gets its guaranteed capacity. If other queues have borrowed that capacity, their tasks are
 * preempted as necessary.
 * 3. The remaining capacity goes, in small portions, to the queue that has borrowed the least (weighted
 * Dominant Resource Fairness).
 * 4. A job that is still waiting preempts lower-priority jobs in its own queue, following the usual
 * preemption rules, unless that would start an endless cycle of preemptions (preemption-cycles.ts).
 *
 * Within a queue, jobs are ordered by priority and then by age. A job that does not fit does not block later
 * jobs. The first `minMember` tasks of a gang are admitted together and preempted together.
 *
 * Invariant: everything granted in steps 2 to 4 fits at the same time. Some of the granted capacity may still
 * be in use by terminating tasks. That capacity is reserved for the job that it was granted to, so no other
 * job takes it and no further tasks are preempted for that job.
 */
import { victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import { Ledger, type QueueTerms } from './ledger.ts';
import { preemptorsInCycle } from './preemption-cycles.ts';
import type { Applicant, Applications, Leftover, Shares } from './shares.ts';

/**
 * Spare capacity is granted to a job in steps of 1% of its desired task count, instead of one task at a time.
 * This keeps the number of steps small for large jobs.
 */
const portionsPerJob = 100;

export function allocateShares(applications: Applications): Shares {
  const barred = new Set<string>();
  const allocate = (next: Applications): Shares => new ShareAllocator(next, barred).decide();
  for (;;) {
    const shares = allocate(applications);
    const cycling = shares.preemptors.size > 0 ? preemptorsInCycle(applications, shares, allocate) : [];
    if (cycling.length === 0) return shares;
    for (const uid of cycling) barred.add(uid);
  }
}

interface Grant {
  job: Applicant;
  count: number;
}

interface Borrower {
  queue: QueueTerms;
  /** The queue's jobs that have admitted tasks. */
  jobs: Applicant[];
}

class ShareAllocator {
  readonly #queues: readonly QueueTerms[];
  readonly #jobs = new Map<string, Applicant[]>();
  readonly #leftovers: readonly Leftover[];
  readonly #launched: readonly Leftover[];
  /**
   * The total resources that the queues had already admitted or reserved for jobs when this admission pass
   * began.
   */
  readonly #previouslyAdmitted: ResourceAmounts = {};
  /** The projected resource usage of the queues after all preempted tasks have terminated. */
  readonly #ledger: Ledger;
  readonly #tasks = new Map<Applicant, number>();
  readonly #grants: Grant[] = [];
  readonly #preemptors = new Set<string>();
  readonly #barred: ReadonlySet<string>;

  constructor({ queues, jobs, leftovers = [], launched = [] }: Applications, barred: ReadonlySet<string>) {
    this.#barred = barred;
    this.#queues = queues;
    this.#leftovers = leftovers;
    this.#launched = launched;
    for (const { requests } of launched) addAmounts(this.#previouslyAdmitted, requests);
    for (const queue of queues) {
      const own = jobs.filter((job) => job.queue === queue.name).sort(byQueueOrder);
      this.#jobs.set(queue.name, own);
      for (const { requests, tasks, reserved, wanted } of own)
        addAmounts(this.#previouslyAdmitted, requests, Math.min(tasks + reserved, wanted));
    }
    this.#ledger = new Ledger(queues, this.#previouslyAdmitted);
    chargeAll(this.#ledger, queues, launched);
    for (const queue of queues)
      for (const job of this.#jobsOf(queue)) this.#set(queue, job, Math.min(job.tasks, job.wanted));
  }

  decide(): Shares {
    for (const queue of this.#queues) this.#giveReserved(queue);
    for (const queue of this.#queues) this.#giveGuaranteed(queue);
    this.#grantSpareCapacity();
    for (const queue of this.#queues) this.#preempt(queue);
    return this.#immediateShares();
  }

  #jobsOf({ name }: QueueTerms): readonly Applicant[] {
    return this.#jobs.get(name)!;
  }

  #countOf(job: Applicant): number {
    return this.#tasks.get(job) ?? 0;
  }

  #set(queue: QueueTerms, job: Applicant, count: number): void {
    this.#ledger.charge(queue, job.requests, count - this.#countOf(job));
    this.#tasks.set(job, count);
  }

  #give(queue: QueueTerms, job: Applicant, count: number): void {
    this.#set(queue, job, this.#countOf(job) + count);
    this.#grants.push({ job, count });
  }

  #giveReserved(queue: QueueTerms): void {
    for (const job of this.#jobsOf(queue)) {
      const wanted = Math.min(job.reserved, job.wanted - this.#countOf(job));
      const count = this.#wholePortion(job, Math.min(wanted, this.#ledger.headroom(queue, job.requests)));
      if (count > 0) this.#give(queue, job, count);
    }
  }

  #giveGuaranteed(queue: QueueTerms): void {
    const borrowers = this.#queues
      .filter((other) => other !== queue)
      .map((other) => ({ queue: other, jobs: this.#jobsWithTasks(other) }));
    for (const job of this.#jobsOf(queue)) {
      const { requests, wanted } = job;
      const own = Math.min(
        this.#ledger.headroomInGuarantee(queue, requests),
        this.#ledger.headroomInLimit(queue, requests),
      );
      const count = this.#wholePortion(job, Math.min(own, wanted - this.#countOf(job)));
      if (count === 0) continue;
      const shortOf = (): string[] => this.#ledger.shortOf(queue, requests, count);
      for (let short = shortOf(); short.length > 0 && this.#reclaim(borrowers, short); ) short = shortOf();
      const possible = this.#wholePortion(job, Math.min(count, this.#ledger.headroom(queue, requests)));
      if (possible > 0) this.#give(queue, job, possible);
    }
  }

  /**
   * Returns `count`, or 0 if the job would still be below its minMember with `count` more tasks. A gang
   * cannot run with fewer than minMember tasks.
   */
  #wholePortion(job: Applicant, count: number): number {
    return this.#countOf(job) + count < job.minMember ? 0 : count;
  }

  /** Returns the queue's jobs that have admitted tasks, in queue order. */
  #jobsWithTasks(queue: QueueTerms): Applicant[] {
    return this.#jobsOf(queue).filter((job) => this.#countOf(job) > 0);
  }

  /**
   * Picks the job from which to preempt a task, in order to free one of `resources`. `jobs` is sorted by
   * descending priority and then oldest first, so the search from the end finds the newest job with the
   * lowest priority. Skips jobs that have no admitted tasks or request none of the resources.
   *
   * As a side effect, removes jobs without admitted tasks from the end of `jobs`. This speeds up later calls,
   * since this method runs once per preempted task.
   */
  #lastOf(jobs: Applicant[], resources: readonly string[]): Applicant | undefined {
    while (jobs.length > 0 && this.#countOf(jobs.at(-1)!) === 0) jobs.pop();
    return jobs.findLast((job) => this.#countOf(job) > 0 && requestsAny(job, resources));
  }

  /**
   * Frees some of the resources named in `short` by preempting one task or one whole gang. Returns false if
   * no queue uses more than its guaranteed amount of those resources.
   *
   * The victim comes from the queue that exceeds its guarantee the most. Within that queue, it comes from the
   * job that is last in admission order.
   */
  #reclaim(borrowers: readonly Borrower[], short: readonly string[]): boolean {
    const inTurn = borrowers.toSorted(
      (left, right) => this.#ledger.borrowedShare(right.queue) - this.#ledger.borrowedShare(left.queue),
    );
    for (const { queue, jobs } of inTurn) {
      const borrowed = short.filter((resource) => this.#ledger.hasBorrowed(queue, resource));
      const job = this.#lastOf(jobs, borrowed);
      if (!job) continue;
      this.#takeFrom(queue, job);
      return true;
    }
    return false;
  }

  #grantSpareCapacity(): void {
    const waiting = new Map(this.#queues.map((queue) => [queue, [...this.#jobsOf(queue)]]));
    while (waiting.size > 0) {
      const queue = leastOf([...waiting.keys()], (one) => this.#ledger.borrowedShare(one));
      const [job] = waiting.get(queue)!;
      if (!job) waiting.delete(queue);
      else if (!this.#grantPortion(queue, job, waiting.size === 1)) waiting.get(queue)!.shift();
    }
  }

  /**
   * Allows the job to run more tasks on spare capacity. One call grants a limited number of tasks, called a
   * portion. Returns false if the job needs no more tasks, or if there is not enough capacity for a portion.
   */
  #grantPortion(queue: QueueTerms, job: Applicant, isAlone: boolean): boolean {
    const { requests, wanted, minMember } = job;
    const lacking = wanted - this.#countOf(job);
    const portion = isAlone ? lacking : Math.max(minMember - this.#countOf(job), wanted / portionsPerJob, 1);
    const most = Math.min(lacking, Math.floor(portion), this.#ledger.headroom(queue, requests));
    const count = this.#wholePortion(job, most);
    if (count <= 0) return false;
    this.#give(queue, job, count);
    return true;
  }

  #preempt(queue: QueueTerms): void {
    for (const job of this.#jobsOf(queue)) {
      if (this.#countOf(job) >= job.wanted || this.#barred.has(job.uid)) continue;
      const last = this.#jobsOf(queue).findLast((one) => this.#countOf(one) > 0);
      // Stop if no job with admitted tasks has a lower priority than this job. Jobs are sorted by descending
      // priority, so the remaining jobs cannot preempt anything either.
      if (!last || last.priority >= job.priority) return;
      const limit = victimLimit(job);
      if (last.priority >= limit) continue;
      const lowerPriority = this.#jobsWithTasks(queue).filter(({ priority }) => priority < limit);
      while (this.#countOf(job) < job.wanted) {
        const portion = Math.max(1, job.minMember - this.#countOf(job));
        if (!this.#freeCapacity(queue, { job, portion, lowerPriority })) break;
        this.#give(queue, job, portion);
        this.#preemptors.add(job.uid);
      }
    }
  }

  /**
   * Preempts lower-priority jobs until `job` can run `portion` more tasks. Preemption starts with the job
   * that is last in the queue. If this cannot free enough capacity, the method undoes the preemptions and
   * returns false.
   */
  #freeCapacity(
    queue: QueueTerms,
    { job, portion, lowerPriority }: { job: Applicant; portion: number; lowerPriority: Applicant[] },
  ): boolean {
    const before = new Map<Applicant, number>();
    for (;;) {
      const short = this.#ledger.shortOf(queue, job.requests, portion);
      if (short.length === 0) return true;
      const victim = this.#lastOf(lowerPriority, short);
      if (!victim) break;
      if (!before.has(victim)) before.set(victim, this.#countOf(victim));
      this.#takeFrom(queue, victim);
    }
    for (const [one, count] of before) this.#set(queue, one, count);
    return false;
  }

  /**
   * Lowers by one the number of tasks that the queue allows this job to run. A gang cannot run with fewer
   * than minMember tasks, so a number below minMember becomes zero.
   */
  #takeFrom(queue: QueueTerms, job: Applicant): void {
    const count = this.#countOf(job) - 1;
    this.#set(queue, job, count < job.minMember ? 0 : count);
  }

  /**
   * Splits each job's fair share into the tasks that can start now and those that have to wait.
   *
   * The shares assume that preempted and deleted tasks are gone, but those tasks occupy capacity until they
   * terminate. For example, a job's share is 5 tasks, but a preempted job still occupies the capacity for 2
   * of them. The result then has 3 in `tasks` (admitted now) and 2 in `reserved` (admitted later). Free
   * capacity goes to jobs in the order in which their shares were assigned.
   */
  #immediateShares(): Shares {
    const ledger = new Ledger(this.#queues, this.#previouslyAdmitted);
    const terms = new Map(this.#queues.map((queue) => [queue.name, queue]));
    chargeAll(ledger, this.#queues, [...this.#leftovers, ...this.#launched]);
    const tasks = new Map<string, number>();
    const held = new Map<string, number>();
    for (const queue of this.#queues) {
      for (const job of this.#jobsOf(queue)) {
        ledger.charge(queue, job.requests, job.held);
        held.set(job.uid, job.held);
        tasks.set(job.uid, Math.min(job.tasks, this.#countOf(job)));
      }
    }
    for (const { job, count } of this.#grants) {
      const queue = terms.get(job.queue)!;
      const [before, counted] = [tasks.get(job.uid)!, held.get(job.uid)!];
      const most = counted - before + ledger.headroom(queue, job.requests);
      // Cap the number of admitted tasks at the job's final fair share. An earlier step of the fair-share
      // algorithm may have granted the job more, before a later step gave some of that capacity to another
      // job.
      const now = Math.min(this.#countOf(job), before + Math.min(count, most));
      if (now <= before || now < job.minMember) continue;
      tasks.set(job.uid, now);
      if (now <= counted) continue;
      ledger.charge(queue, job.requests, now - counted);
      held.set(job.uid, now);
    }
    const reserved = new Map([...this.#tasks].map(([job, count]) => [job.uid, count - tasks.get(job.uid)!]));
    return { tasks, reserved, ledger, preemptors: this.#preemptors, barred: this.#barred };
  }
}

function chargeAll(ledger: Ledger, queues: readonly QueueTerms[], tasks: readonly Leftover[]): void {
  const terms = new Map(queues.map((queue) => [queue.name, queue]));
  for (const { queue, requests } of tasks)
    if (terms.has(queue)) ledger.charge(terms.get(queue)!, requests, 1);
}

function requestsAny({ requests }: Applicant, resources: readonly string[]): boolean {
  return resources.some((resource) => (requests[resource] ?? 0) > 0);
}

export function byQueueOrder(left: Applicant, right: Applicant): number {
  return (
    right.priority - left.priority ||
    left.createdMs - right.createdMs ||
    (left.uid < right.uid ? -1 : Number(left.uid > right.uid))
  );
}

function leastOf<T>(items: readonly T[], amountOf: (item: T) => number): T {
  return items.reduce((least, item) => (amountOf(item) < amountOf(least) ? item : least));
}
