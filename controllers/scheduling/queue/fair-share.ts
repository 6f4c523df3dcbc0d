/**
 * The queue admission algorithm: decides how many tasks each queued job may run. Pure functions.
 *
 * 1. A job keeps the tasks that were admitted or reserved for it earlier. A batch job returns the slot of each task
 * that ends (slot-reuse.ts), and competes for it like every other job.
 * 2. Each queue gets its guaranteed capacity. If other queues have borrowed that capacity, their tasks are
 * preempted as necessary. Then each parent, from the bottom up, divides the rest of its guarantee among its
 * children in the same way as in step 3, preempting borrowers outside its subtree.
 * 3. The remaining capacity goes, in small portions, to the queue that has borrowed the least (weighted
 * Dominant Resource Fairness, level by level; see turns.ts). Past usage affects only this order, never the
 * choice of a victim (victims.ts).
 * 4. A job that is still waiting preempts lower-priority jobs in its own queue, following the usual
 * preemption rules, unless that would start an endless cycle of preemptions (preemption-cycles.ts).
 * 5. Tasks that delay no starving job use the capacity that is held for such jobs (backfill.ts).
 * 6. Tasks that cannot be placed on a node (unschedulable.ts) get the capacity that is still idle.
 *
 * Within a queue, jobs are ordered by priority and then by age. A job that does not fit does not block later
 * jobs, unless it is starving: its queue then holds free capacity for it. The first `minMember` tasks of a gang
 * are admitted together and preempted together.
 *
 * Invariant: everything granted in steps 2 to 6 fits at the same time. Some of the granted capacity may still
 * be in use by terminating tasks. That capacity is reserved for the job that it was granted to, so no other
 * job takes it and no further tasks are preempted for that job.
 */
import { victimLimit } from '../../../api/kinds/scheduling/priority-bands.ts';
import { addAmounts, type ResourceAmounts } from '../../../api/meta/quantity.ts';
import { BackfillPlan } from './backfill.ts';
import { type Account, Ledger, type QueueTerms } from './ledger.ts';
import { preemptorsInCycle } from './preemption-cycles.ts';
import {
  type Applicant,
  type Applications,
  type Ending,
  type Leftover,
  runMsOf,
  type Shares,
} from './shares.ts';
import { Turns } from './turns.ts';
import { type Claim, type Victim, VictimSelector } from './victims.ts';

/**
 * Spare capacity is granted to a job in steps of up to 1% of its desired task count and 5% of the tasks that it has,
 * instead of one task at a time. This keeps the number of steps small for large jobs.
 */
const portionsPerJob = 100;
const portionsPerDoubling = 20;
/** After taking this many tasks from victims, a preemption checks whether taking all of them would be enough. */
const takenBeforeCheck = 100;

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
  readonly #victims = new VictimSelector(
    (queue) => this.#jobsOf(queue),
    (job) => this.#countOf(job),
  );
  /** The free capacity that each queue keeps for its first starving job. It is charged to `#ledger`. */
  readonly #holds = new Map<QueueTerms, { job: Applicant; amounts: ResourceAmounts }>();
  readonly #backfilled = new Set<Applicant>();
  readonly #times: Pick<Applications, 'endings' | 'nowMs'>;
  /** A ledger with only the tasks that run until a user stops them. */
  #permanent: Ledger | undefined;

  constructor(applications: Applications, barred: ReadonlySet<string>) {
    const { queues, jobs, leftovers = [], launched = [] } = applications;
    this.#times = applications;
    this.#barred = barred;
    this.#queues = queues;
    this.#leftovers = leftovers;
    this.#launched = launched;
    for (const { requests } of launched) addAmounts(this.#previouslyAdmitted, requests);
    const byQueue = Map.groupBy(jobs, ({ queue }) => queue);
    for (const queue of queues) {
      const own = (byQueue.get(queue.name) ?? []).sort(byQueueOrder);
      this.#jobs.set(queue.name, own);
      for (const { requests, tasks, reserved, wanted, optional = 0 } of own)
        addAmounts(this.#previouslyAdmitted, requests, Math.min(tasks + reserved, wanted + optional));
    }
    this.#ledger = new Ledger(queues, this.#previouslyAdmitted);
    chargeAll(this.#ledger, queues, launched);
    for (const queue of queues)
      for (const job of this.#jobsOf(queue)) this.#set(queue, job, Math.min(job.tasks, job.wanted));
  }

  decide(): Shares {
    for (const queue of this.#queues) this.#giveReserved(queue);
    for (const queue of this.#queues) this.#giveGuaranteed(queue);
    for (const parent of this.#ledger.parents) this.#divide(parent);
    this.#divide(this.#ledger.root);
    for (const queue of this.#queues) this.#preempt(queue);
    this.#backfill();
    for (const queue of this.#queues) this.#giveIdle(queue);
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

  #giveIdle(queue: QueueTerms): void {
    for (const job of this.#jobsOf(queue)) {
      if (!job.optional || this.#countOf(job) < job.wanted) continue;
      const count = this.#wholePortion(
        job,
        Math.min(job.optional, this.#ledger.headroom(queue, job.requests)),
      );
      if (count > 0) this.#give(queue, job, count);
    }
  }

  #giveGuaranteed(queue: QueueTerms): void {
    const claimant = this.#ledger.accountOf(queue);
    this.#victims.clearCache();
    for (const job of this.#jobsOf(queue)) {
      this.#claim({ queue, job, claimant, count: job.wanted - this.#countOf(job) });
      if (this.#isStarving(queue, job)) return;
    }
  }

  /** Grants the claimed tasks that fit within the claimant's guarantee. Returns false if none fit. */
  #claim(claim: Claim): boolean {
    const { queue, job, claimant } = claim;
    const count = this.#wholePortion(job, Math.min(claim.count, this.#claimable(claim)));
    if (count <= 0) return false;
    const before = this.#reclaim({ ...claim, count });
    const possible = this.#wholePortion(job, Math.min(count, this.#ledger.headroom(queue, job.requests)));
    // If the preemptions freed too little, undo them and claim only what fits. Otherwise the unused part of the
    // freed capacity would go to another queue. The order of queues keeps changing, so this claim would then
    // preempt again and again.
    if (possible < count && before.length > 0) {
      for (const old of before.reverse()) this.#set(old.queue, old.job, old.count);
      this.#victims.clearCache();
      return this.#claim({ ...claim, count: possible });
    }
    if (before.length > 0 && !claimant.queue) this.#preemptors.add(job.uid);
    if (possible > 0) this.#give(queue, job, possible);
    return possible > 0;
  }

  #claimable({ queue, job: { requests }, claimant }: Claim): number {
    const guaranteed = claimant.headroomInGuarantee(requests);
    const own = Math.min(guaranteed, this.#ledger.headroom(queue, requests, claimant));
    if (own === 0 || this.#ledger.accountOf(queue).path[1] === this.#ledger.root) return own;
    // Under a parent's limit, siblings compete by weight for a resource that no queue is guaranteed.
    if (guaranteed === Number.POSITIVE_INFINITY) return 0;
    const others = Object.entries(requests).filter(([name]) => !(name in claimant.guaranteed));
    return Math.min(own, this.#ledger.headroom(queue, Object.fromEntries(others)));
  }

  /**
   * Returns `count`, or 0 if the job would still be below its minMember with `count` more tasks. A gang
   * cannot run with fewer than minMember tasks.
   */
  #wholePortion(job: Applicant, count: number): number {
    return this.#countOf(job) + count < job.minMember ? 0 : count;
  }

  /**
   * Preempts borrowers, one task or one whole gang at a time, until the claim fits within the limit of each
   * account above the claimant or no borrower is left. Returns the earlier task counts of the victims.
   */
  #reclaim(claim: Claim): (Grant & Victim)[] {
    const { job, count, claimant } = claim;
    const before: (Grant & Victim)[] = [];
    if (!claimant.queue && this.#barred.has(job.uid)) return before;
    for (const account of claimant.path.slice(1)) {
      while (account.headroom(job.requests) < count) {
        const short = Object.keys(job.requests).filter(
          (name) => account.headroom({ [name]: job.requests[name]! }) < count,
        );
        const victim = this.#victims.victimIn(account, short, claim);
        if (!victim) break;
        before.push({ ...victim, count: this.#countOf(victim.job) });
        this.#takeFrom(victim.queue, victim.job);
      }
    }
    return before;
  }

  /** Divides a parent's unused guarantee, or for the root all idle capacity, among the queues below it. */
  #divide(top: Account): void {
    const turns = new Turns(top, (account) => this.#starvingSinceMs(account));
    const served = new Map<QueueTerms, number>();
    this.#victims.clearCache();
    if (!this.#serveBackfilled(top)) return;
    while (turns.size > 0) {
      const leaf = turns.next();
      const queue = leaf.queue!;
      const jobs = this.#jobsOf(queue);
      let at = served.get(queue) ?? 0;
      for (; at < jobs.length; at++) {
        const job = jobs[at]!;
        if (this.#grantPortion(queue, job, { top, isAlone: turns.size === 1 })) break;
        if (top === this.#ledger.root) this.#holdIfNeeded(queue, job);
        else if (!this.#isStarving(queue, job)) continue;
        // Save the rest of the parent's guarantee for the starving job, unless a limit below the parent blocks it.
        else if (this.#headroomBelow(top, queue, job) >= job.minMember) return;
        else at = jobs.length;
      }
      served.set(queue, at);
      if (at >= jobs.length) turns.close(leaf);
    }
  }

  /**
   * Serves the starving jobs whose capacity has been used for backfill, before the queues take turns. Backfill raises
   * the share of a queue, so such a job could otherwise lose its turn forever. Returns false if the rest of a parent's
   * guarantee must be saved for one of them.
   */
  #serveBackfilled(top: Account): boolean {
    const first = this.#queues.flatMap((queue) => {
      const jobs = this.#jobsOf(queue);
      if (!jobs.some(({ isBackfilled }) => isBackfilled)) return [];
      const job = jobs.find((one) => this.#isStarving(queue, one) || this.#fitsNow(queue, one));
      return job?.isBackfilled && this.#ledger.accountOf(queue).path.includes(top) ? [{ queue, job }] : [];
    });
    for (const { queue, job } of first.sort((left, right) => left.job.createdMs - right.job.createdMs)) {
      if (this.#grantPortion(queue, job, { top, isAlone: false })) continue;
      if (top === this.#ledger.root) this.#holdIfNeeded(queue, job);
      else if (this.#headroomBelow(top, queue, job) >= job.minMember) return false;
    }
    return true;
  }

  /** Returns the fewest tasks that the job can use in addition to those that it has. */
  #fewestFor(job: Applicant): number {
    return Math.max(1, job.minMember - this.#countOf(job));
  }

  #fitsNow(queue: QueueTerms, job: Applicant): boolean {
    return (
      this.#countOf(job) < job.wanted && this.#ledger.headroom(queue, job.requests) >= this.#fewestFor(job)
    );
  }

  #headroomBelow(top: Account, queue: QueueTerms, { requests }: Applicant): number {
    const { path } = this.#ledger.accountOf(queue);
    return this.#ledger.headroom(queue, requests, path[path.indexOf(top) - 1]);
  }

  /**
   * Allows the job to run more tasks. One call grants a limited number of tasks, called a portion. Returns
   * false if the job needs no more tasks, or if there is not enough capacity for a portion.
   */
  #grantPortion(
    queue: QueueTerms,
    job: Applicant,
    { top, isAlone }: { top: Account; isAlone: boolean },
  ): boolean {
    const most = this.#portionOf(job, isAlone);
    if (most <= 0) return false;
    if (top !== this.#ledger.root) return this.#claim({ queue, job, claimant: top, count: most });
    const count = this.#wholePortion(job, Math.min(most, this.#ledger.headroom(queue, job.requests)));
    if (count > 0) this.#give(queue, job, count);
    return count > 0;
  }

  #portionOf(job: Applicant, isAlone: boolean): number {
    const lacking = job.wanted - this.#countOf(job);
    if (isAlone) return lacking;
    // A portion is small in relation to the tasks that the job has, or one job could take all slots that are free.
    const step = Math.min(job.wanted / portionsPerJob, this.#countOf(job) / portionsPerDoubling);
    return Math.min(lacking, Math.max(this.#fewestFor(job), Math.floor(step)));
  }

  /** Returns whether an overdue job has no tasks, but would fit once the batch work has finished. */
  #isStarving(queue: QueueTerms, job: Applicant): boolean {
    if (!job.isOverdue || job.wanted === 0 || this.#countOf(job) > 0) return false;
    if (!this.#permanent) {
      this.#permanent = new Ledger(this.#queues);
      chargeAll(
        this.#permanent,
        this.#queues,
        this.#launched.filter(({ willEnd }) => !willEnd),
      );
      for (const one of this.#queues)
        for (const { isEndless, requests, tasks, wanted } of this.#jobsOf(one))
          if (isEndless) this.#permanent.charge(one, requests, Math.min(tasks, wanted));
    }
    return this.#permanent.headroom(queue, job.requests) >= job.minMember;
  }

  /** Returns the earliest creation time among the first starving jobs of the queues below the account. */
  #starvingSinceMs({ queue, children }: Account): number {
    const first = queue && this.#jobsOf(queue).find((job) => this.#isStarving(queue, job));
    return children.reduce(
      (least, child) => Math.min(least, this.#starvingSinceMs(child)),
      first?.createdMs ?? Number.MAX_SAFE_INTEGER,
    );
  }

  /**
   * Returns whether an overdue batch job that has tasks needs the free capacity for its next one. Another queue's
   * smaller tasks would otherwise take every freed slot, however small the share of this queue is.
   */
  #isOutgrown(queue: QueueTerms, job: Applicant): boolean {
    const count = this.#countOf(job);
    if (!job.isOverdue || job.isEndless || count === 0 || count >= job.wanted) return false;
    if (this.#ledger.accountOf(queue).headroom(job.requests) === 0) return false;
    return this.#hasSomeRoom(queue, job) && !this.#jobsOf(queue).some((one) => this.#isStarving(queue, one));
  }

  /** Returns whether a part of every resource that the job requests is free. */
  #hasSomeRoom(queue: QueueTerms, { requests }: Applicant): boolean {
    const least = Object.entries(requests).map(([name, amount]) => [name, Math.min(1, amount)]);
    return this.#ledger.headroom(queue, Object.fromEntries(least)) > 0;
  }

  #needsHold(queue: QueueTerms, job: Applicant): boolean {
    return this.#isStarving(queue, job) || this.#isOutgrown(queue, job);
  }

  /** A queue keeps capacity for one job at a time. */
  #holdIfNeeded(queue: QueueTerms, job: Applicant): void {
    if (!this.#holds.has(queue) && this.#needsHold(queue, job)) this.#hold(queue, job);
  }

  /** Keeps free capacity for a job, up to the size of its next tasks. */
  #hold(queue: QueueTerms, job: Applicant): void {
    const amounts: ResourceAmounts = {};
    for (const [name, amount] of Object.entries(job.requests))
      amounts[name] = Math.min(amount * this.#fewestFor(job), this.#ledger.headroom(queue, { [name]: 1 }));
    this.#ledger.charge(queue, amounts, 1);
    this.#holds.set(queue, { job, amounts });
  }

  #renewHold(queue: QueueTerms, job: Applicant): void {
    if (this.#needsHold(queue, job)) this.#hold(queue, job);
    else this.#holds.delete(queue);
  }

  /** Lends the held capacity to tasks that delay no starving job. */
  #backfill(): void {
    const holds = [...this.#holds];
    if (holds.length === 0) return;
    for (const [queue, { amounts }] of holds) this.#ledger.charge(queue, amounts, -1);
    const fitting = new Map(
      this.#queues.map((queue) => [queue, this.#jobsOf(queue).filter((job) => this.#fitsNow(queue, job))]),
    );
    if ([...fitting.values()].every((jobs) => jobs.length === 0)) {
      for (const [queue, { amounts }] of holds) this.#ledger.charge(queue, amounts, 1);
      return;
    }
    const plan = new BackfillPlan(this.#endings(), this.#times.nowMs ?? 0);
    const planned = holds.filter(([queue, { job }]) =>
      plan.add({ queue, job, count: this.#fewestFor(job) }, this.#copyOfLedger()),
    );
    // Any task could delay a job whose start is unknown, so its capacity stays idle.
    for (const hold of holds) if (!planned.includes(hold)) this.#ledger.charge(hold[0], hold[1].amounts, 1);
    const grantsBefore = this.#grants.length;
    if (planned.length > 0) this.#lend(plan, fitting);
    for (const [queue, { job, amounts }] of planned) {
      const hadTurn = Object.entries(amounts).every(([name, amount]) => amount > 0 || !job.requests[name]);
      if (hadTurn && this.#grants.length > grantsBefore) this.#backfilled.add(job);
      this.#renewHold(queue, job);
    }
  }

  /** The queues take turns. Each offers its shortest jobs first, which shortens the average wait the most. */
  #lend(plan: BackfillPlan, fitting: ReadonlyMap<QueueTerms, Applicant[]>): void {
    for (const jobs of fitting.values()) jobs.sort(byBackfillOrder).reverse();
    for (const turns = new Turns(this.#ledger.root); turns.size > 0;) {
      const leaf = turns.next();
      const queue = leaf.queue!;
      const jobs = fitting.get(queue)!;
      const job = jobs.at(-1);
      if (!job) {
        turns.close(leaf);
        continue;
      }
      const most = Math.min(
        this.#portionOf(job, turns.size === 1),
        this.#ledger.headroom(queue, job.requests),
      );
      const fewest = this.#fewestFor(job);
      const count = most < fewest ? 0 : plan.allowed({ queue, job, count: most }, fewest);
      if (count === 0) jobs.pop();
      else {
        plan.take({ queue, job, count });
        this.#give(queue, job, count);
      }
    }
  }

  /** Returns when the admitted tasks will have ended. Those that do not exist yet start now. */
  #endings(): Ending[] {
    const { endings, nowMs = 0 } = this.#times;
    const ofJobs = [...this.#tasks].flatMap(([job, count]) => {
      if (count === 0) return [];
      const { queue, requests } = job;
      const active = (job.endsMs?.() ?? []).slice(0, count);
      return [
        ...active.map((atMs) => ({ queue, requests, count: 1, atMs })),
        { queue, requests, count: count - active.length, atMs: nowMs + runMsOf(job) },
      ];
    });
    return [...ofJobs, ...(endings?.() ?? [])];
  }

  #copyOfLedger(): Ledger {
    const copy = new Ledger(this.#queues, this.#previouslyAdmitted);
    for (const queue of this.#queues) copy.charge(queue, this.#ledger.usedBy(queue), 1);
    return copy;
  }

  #preempt(queue: QueueTerms): void {
    const jobs = this.#jobsOf(queue);
    const hold = this.#holds.get(queue);
    const after = hold ? jobs.indexOf(hold.job) + 1 : 0;
    if (hold) {
      // The starving job and the jobs before it may use the capacity that is held.
      this.#ledger.charge(queue, hold.amounts, -1);
      this.#preemptFor(queue, jobs.slice(0, after));
      this.#renewHold(queue, hold.job);
    }
    this.#preemptFor(queue, jobs.slice(after));
  }

  #preemptFor(queue: QueueTerms, jobs: readonly Applicant[]): void {
    for (const job of jobs) {
      if (this.#countOf(job) >= job.wanted || this.#barred.has(job.uid)) continue;
      const last = this.#jobsOf(queue).findLast((one) => this.#countOf(one) > 0);
      // Stop if no job with admitted tasks has a lower priority than this job. Jobs are sorted by descending
      // priority, so the remaining jobs cannot preempt anything either.
      if (!last || last.priority >= job.priority) return;
      const limit = victimLimit(job);
      if (last.priority >= limit) continue;
      const lowerPriority = this.#victims.jobsWithTasks(queue).filter(({ priority }) => priority < limit);
      while (this.#countOf(job) < job.wanted) {
        const portion = this.#fewestFor(job);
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
    for (let taken = 0; ; taken++) {
      const short = this.#ledger.shortOf(queue, job.requests, portion);
      if (short.length === 0) return true;
      // Victims can have millions of tasks, so check whether taking all of them would be enough.
      if (taken === takenBeforeCheck && !this.#fitsWithout(queue, { job, portion, lowerPriority })) break;
      const victim = this.#victims.lastOf(lowerPriority, short);
      if (!victim) break;
      if (!before.has(victim)) before.set(victim, this.#countOf(victim));
      this.#takeFrom(queue, victim);
    }
    for (const [one, count] of before) this.#set(queue, one, count);
    return false;
  }

  #fitsWithout(
    queue: QueueTerms,
    { job, portion, lowerPriority }: { job: Applicant; portion: number; lowerPriority: Applicant[] },
  ): boolean {
    const chargeVictims = (sign: number): void => {
      for (const one of lowerPriority) this.#ledger.charge(queue, one.requests, sign * this.#countOf(one));
    };
    chargeVictims(-1);
    const fits = this.#ledger.shortOf(queue, job.requests, portion).length === 0;
    chargeVictims(1);
    return fits;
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
    const starving = new Set([...this.#holds.values()].map(({ job }) => job.uid));
    const backfilled = new Set<string>();
    for (const { job } of this.#holds.values())
      if (this.#countOf(job) === 0 && (job.isBackfilled || this.#backfilled.has(job)))
        backfilled.add(job.uid);
    return {
      tasks,
      reserved,
      ledger,
      preemptors: this.#preemptors,
      barred: this.#barred,
      starving,
      backfilled,
    };
  }
}

function chargeAll(ledger: Ledger, queues: readonly QueueTerms[], tasks: readonly Leftover[]): void {
  const terms = new Map(queues.map((queue) => [queue.name, queue]));
  for (const { queue, requests } of tasks)
    if (terms.has(queue)) ledger.charge(terms.get(queue)!, requests, 1);
}

function byBackfillOrder(left: Applicant, right: Applicant): number {
  return right.priority - left.priority || runMsOf(left) - runMsOf(right) || byQueueOrder(left, right);
}

export function byQueueOrder(left: Applicant, right: Applicant): number {
  return (
    right.priority - left.priority ||
    left.createdMs - right.createdMs ||
    (left.uid < right.uid ? -1 : Number(left.uid > right.uid))
  );
}
