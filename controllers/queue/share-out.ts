/**
 * How many tasks each job in a queue may have. Pure.
 *
 *   1  a job keeps what it has and what is reserved for it, as long as it wants it
 *   2  a queue gets what is guaranteed to it; if others have borrowed it, they lose as many tasks as it takes
 *   3  what is left goes, portion by portion, to the queue that has borrowed least (weighted DRF)
 *   4  a job that still waits gets what jobs of its queue have that it may displace: the rules of preemption hold
 *
 * Within a queue the higher priority goes first, then the older job; one that does not fit lets later ones go ahead.
 * A gang gets its first `minMember` tasks at once, and loses its last ones so.
 *
 * Invariant: what 2 to 4 give can be there at the same time. Where tasks are still ending, it is reserved for the job
 * until they have ended: nobody else gets the room, and no more tasks end for it.
 */
import { victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import { Ledger, type QueueTerms } from './ledger.ts';

export interface Applicant {
  /** Of its queue. */
  queue: string;
  uid: string;
  priority: number;
  createdMs: number;
  /** Tasks it wants at once. */
  wanted: number;
  minMember: number;
  /** Tasks it may have by now, those it gets beside them once others have ended, and those that it may have or that have not ended. */
  tasks: number;
  reserved: number;
  held: number;
  /** Of one task. */
  requests: ResourceAmounts;
  /** `namespace/name` of the Reservation that its tasks use (reservation-cover.ts). */
  reservation?: string | undefined;
}

/** Tasks that no job has, and that have not ended. */
export interface Leftover {
  queue: string;
  requests: ResourceAmounts;
}

export interface Shares {
  /** By uid: how many tasks the job may have from now on. */
  tasks: ReadonlyMap<string, number>;
  /** The same: how many more once others have ended. */
  reserved: ReadonlyMap<string, number>;
  /** What is counted for each queue when that is written. */
  ledger: Ledger;
}

export interface Applications {
  queues: readonly QueueTerms[];
  jobs: readonly Applicant[];
  /** Of jobs that are gone: they end by themselves. */
  leftovers?: readonly Leftover[];
  /** Of frameworks: they have their room as long as they want. */
  launched?: readonly Leftover[];
}

/** A job gets a hundredth of what it wants at a time, so that sharing out many tasks takes few steps. */
const portionsPerJob = 100;

export function shareOut(applications: Applications): Shares {
  return new ShareOut(applications).decide();
}

interface Gift {
  job: Applicant;
  count: number;
}

interface Borrower {
  queue: QueueTerms;
  /** Of its jobs, those with tasks. */
  jobs: Applicant[];
}

class ShareOut {
  readonly #queues: readonly QueueTerms[];
  readonly #jobs = new Map<string, Applicant[]>();
  readonly #leftovers: readonly Leftover[];
  readonly #launched: readonly Leftover[];
  /** By all jobs, and what is reserved for them, before anything is decided. */
  readonly #had: ResourceAmounts = {};
  /** As it will be when all that is to end has ended. */
  readonly #ledger: Ledger;
  readonly #tasks = new Map<Applicant, number>();
  readonly #gifts: Gift[] = [];

  constructor({ queues, jobs, leftovers = [], launched = [] }: Applications) {
    this.#queues = queues;
    this.#leftovers = leftovers;
    this.#launched = launched;
    for (const { requests } of launched) addAmounts(this.#had, requests);
    for (const queue of queues) {
      const own = jobs.filter((job) => job.queue === queue.name).sort(byTurn);
      this.#jobs.set(queue.name, own);
      for (const { requests, tasks, reserved, wanted } of own)
        addAmounts(this.#had, requests, Math.min(tasks + reserved, wanted));
    }
    this.#ledger = new Ledger(queues, this.#had);
    chargeAll(this.#ledger, queues, launched);
    for (const queue of queues)
      for (const job of this.#jobsOf(queue)) this.#set(queue, job, Math.min(job.tasks, job.wanted));
  }

  decide(): Shares {
    for (const queue of this.#queues) this.#giveReserved(queue);
    for (const queue of this.#queues) this.#giveGuaranteed(queue);
    this.#lend();
    for (const queue of this.#queues) this.#displace(queue);
    return this.#whatCanBeNow();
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
    this.#gifts.push({ job, count });
  }

  #giveReserved(queue: QueueTerms): void {
    for (const job of this.#jobsOf(queue)) {
      const wanted = Math.min(job.reserved, job.wanted - this.#countOf(job));
      const count = this.#wholePortion(job, Math.min(wanted, this.#ledger.room(queue, job.requests)));
      if (count > 0) this.#give(queue, job, count);
    }
  }

  #giveGuaranteed(queue: QueueTerms): void {
    const borrowers = this.#queues
      .filter((other) => other !== queue)
      .map((other) => ({ queue: other, jobs: this.#atWork(other) }));
    for (const job of this.#jobsOf(queue)) {
      const { requests, wanted } = job;
      const own = Math.min(
        this.#ledger.roomInGuarantee(queue, requests),
        this.#ledger.roomInLimit(queue, requests),
      );
      const count = this.#wholePortion(job, Math.min(own, wanted - this.#countOf(job)));
      if (count === 0) continue;
      const shortOf = (): string[] => this.#ledger.shortOf(queue, requests, count);
      for (let short = shortOf(); short.length > 0 && this.#takeBack(borrowers, short); ) short = shortOf();
      const possible = this.#wholePortion(job, Math.min(count, this.#ledger.room(queue, requests)));
      if (possible > 0) this.#give(queue, job, possible);
    }
  }

  /** As many as may be given at once; nothing of a gang before its first members fit. */
  #wholePortion(job: Applicant, count: number): number {
    return this.#countOf(job) + count < job.minMember ? 0 : count;
  }

  /** Those with tasks, in their order. */
  #atWork(queue: QueueTerms): Applicant[] {
    return this.#jobsOf(queue).filter((job) => this.#countOf(job) > 0);
  }

  /** The last one with tasks that asks for any of these resources. Drops those at the end that have lost theirs: it is asked for each task. */
  #lastOf(jobs: Applicant[], resources: readonly string[]): Applicant | undefined {
    while (jobs.length > 0 && this.#countOf(jobs.at(-1)!) === 0) jobs.pop();
    return jobs.findLast((job) => this.#countOf(job) > 0 && asksFor(job, resources));
  }

  /** Takes a task, or a gang, from the last job of the queue that has borrowed most. False when nobody has borrowed any. */
  #takeBack(borrowers: readonly Borrower[], short: readonly string[]): boolean {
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

  #lend(): void {
    const waiting = new Map(this.#queues.map((queue) => [queue, [...this.#jobsOf(queue)]]));
    while (waiting.size > 0) {
      const queue = leastOf([...waiting.keys()], (one) => this.#ledger.borrowedShare(one));
      const [job] = waiting.get(queue)!;
      if (!job) waiting.delete(queue);
      else if (!this.#lendTo(queue, job, waiting.size === 1)) waiting.get(queue)!.shift();
    }
  }

  /** False when the job wants no more, or there is no room for it. */
  #lendTo(queue: QueueTerms, job: Applicant, isAlone: boolean): boolean {
    const { requests, wanted, minMember } = job;
    const lacking = wanted - this.#countOf(job);
    const portion = isAlone ? lacking : Math.max(minMember - this.#countOf(job), wanted / portionsPerJob, 1);
    const most = Math.min(lacking, Math.floor(portion), this.#ledger.room(queue, requests));
    const count = this.#wholePortion(job, most);
    if (count <= 0) return false;
    this.#give(queue, job, count);
    return true;
  }

  #displace(queue: QueueTerms): void {
    for (const job of this.#jobsOf(queue)) {
      if (this.#countOf(job) >= job.wanted) continue;
      const last = this.#jobsOf(queue).findLast((one) => this.#countOf(one) > 0);
      // Whoever comes after it may displace even fewer.
      const limit = victimLimit(job.priority);
      if (!last || last.priority >= limit) return;
      const lesser = this.#atWork(queue).filter(({ priority }) => priority < limit);
      while (this.#countOf(job) < job.wanted) {
        const portion = Math.max(1, job.minMember - this.#countOf(job));
        if (!this.#makeRoom(queue, { job, portion, lesser })) break;
        this.#give(queue, job, portion);
      }
    }
  }

  /** For so many more tasks, by taking from lesser jobs, the last ones first. False when that is too little: then nothing is taken. */
  #makeRoom(
    queue: QueueTerms,
    { job, portion, lesser }: { job: Applicant; portion: number; lesser: Applicant[] },
  ): boolean {
    const before = new Map<Applicant, number>();
    for (;;) {
      const short = this.#ledger.shortOf(queue, job.requests, portion);
      if (short.length === 0) return true;
      const victim = this.#lastOf(lesser, short);
      if (!victim) break;
      if (!before.has(victim)) before.set(victim, this.#countOf(victim));
      this.#takeFrom(queue, victim);
    }
    for (const [one, count] of before) this.#set(queue, one, count);
    return false;
  }

  /** One task, or what would be too little of a gang. */
  #takeFrom(queue: QueueTerms, job: Applicant): void {
    const count = this.#countOf(job) - 1;
    this.#set(queue, job, count < job.minMember ? 0 : count);
  }

  /** Gifts in their order, as far as there is room beside all that has not ended. */
  #whatCanBeNow(): Shares {
    const ledger = new Ledger(this.#queues, this.#had);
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
    for (const { job, count } of this.#gifts) {
      const queue = terms.get(job.queue)!;
      const [before, counted] = [tasks.get(job.uid)!, held.get(job.uid)!];
      const most = counted - before + ledger.room(queue, job.requests);
      // Some of it may have been taken back for another.
      const now = Math.min(this.#countOf(job), before + Math.min(count, most));
      if (now <= before || now < job.minMember) continue;
      tasks.set(job.uid, now);
      if (now <= counted) continue;
      ledger.charge(queue, job.requests, now - counted);
      held.set(job.uid, now);
    }
    const reserved = new Map([...this.#tasks].map(([job, count]) => [job.uid, count - tasks.get(job.uid)!]));
    return { tasks, reserved, ledger };
  }
}

function chargeAll(ledger: Ledger, queues: readonly QueueTerms[], tasks: readonly Leftover[]): void {
  const terms = new Map(queues.map((queue) => [queue.name, queue]));
  for (const { queue, requests } of tasks)
    if (terms.has(queue)) ledger.charge(terms.get(queue)!, requests, 1);
}

function asksFor({ requests }: Applicant, resources: readonly string[]): boolean {
  return resources.some((resource) => (requests[resource] ?? 0) > 0);
}

export function byTurn(left: Applicant, right: Applicant): number {
  return (
    right.priority - left.priority ||
    left.createdMs - right.createdMs ||
    (left.uid < right.uid ? -1 : Number(left.uid > right.uid))
  );
}

function leastOf<T>(items: readonly T[], amountOf: (item: T) => number): T {
  return items.reduce((least, item) => (amountOf(item) < amountOf(least) ? item : least));
}
