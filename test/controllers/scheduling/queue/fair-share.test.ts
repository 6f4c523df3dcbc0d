// @module-tag ci
/**
 * Tests how queues share capacity, with worked examples from papers and comparable systems, and with general
 * invariants.
 */

import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { describe, expect, it, test, vi } from 'vitest';
import { allocateShares } from '../../../../controllers/scheduling/queue/fair-share.ts';
import { Ledger, type QueueTerms } from '../../../../controllers/scheduling/queue/ledger.ts';
import type { Applicant } from '../../../../controllers/scheduling/queue/shares.ts';
import { sampledTests } from '../../../kit/sampled-test.ts';

const sampled = sampledTests({ tags: ['release'] });

const queue = (name: string, terms: Partial<QueueTerms> = {}): QueueTerms => ({
  name,
  guaranteed: {},
  limit: {},
  weight: 1,
  ...terms,
});

let created = 0;
const job = (uid: string, queueName: string, facts: Partial<Applicant> = {}): Applicant => {
  const { tasks = 0 } = facts;
  return {
    queue: queueName,
    uid,
    priority: 0,
    createdMs: created++,
    wanted: 100,
    minMember: 1,
    tasks,
    reserved: 0,
    held: tasks,
    requests: { cpu: 1 },
    ...facts,
  };
};

const tasksOf = (queues: QueueTerms[], jobs: Applicant[]): Record<string, number> =>
  Object.fromEntries(allocateShares({ queues, jobs }).tasks);

describe('idle capacity', () => {
  it('is divided by dominant share, as in the example of the DRF paper', () => {
    const queues = [queue('a'), queue('b'), queue('cell', { guaranteed: { cpu: 9, memory: 18 } })];
    const jobs = [
      job('a', 'a', { requests: { cpu: 1, memory: 4 } }),
      job('b', 'b', { requests: { cpu: 3, memory: 1 } }),
    ];
    expect(tasksOf(queues, jobs)).toEqual({ a: 3, b: 2 });
  });

  it('is divided by weight', () => {
    const queues = [queue('a', { weight: 2 }), queue('b'), queue('cell', { guaranteed: { cpu: 9 } })];
    expect(tasksOf(queues, [job('a', 'a'), job('b', 'b')])).toEqual({ a: 6, b: 3 });
  });

  it('can be borrowed up to the limit of a queue', () => {
    const queues = [queue('a', { limit: { cpu: 2 } }), queue('b', { guaranteed: { cpu: 9 } })];
    expect(tasksOf(queues, [job('a', 'a')])).toEqual({ a: 2 });
  });

  it('is unlimited if no queue has a guarantee for the resource', () => {
    expect(tasksOf([queue('a')], [job('a', 'a', { wanted: 100_000 })])).toEqual({ a: 100_000 });
  });
});

describe('guaranteed capacity', () => {
  const queues = [
    queue('a', { guaranteed: { cpu: 3 } }),
    queue('b', { guaranteed: { cpu: 3 } }),
    queue('c', { guaranteed: { cpu: 3 } }),
  ];

  it('is reclaimed from the queue that borrowed most, newest job first (Kueue: reclaim)', () => {
    const jobs = [
      job('a', 'a', { tasks: 4 }),
      job('b', 'b', { tasks: 4 }),
      job('c', 'c', { tasks: 1, wanted: 3 }),
    ];
    expect(tasksOf(queues, jobs)).toEqual({ a: 3, b: 3, c: 1 });
    const ended = [
      job('a', 'a', { tasks: 3 }),
      job('b', 'b', { tasks: 3 }),
      job('c', 'c', { tasks: 1, wanted: 3 }),
    ];
    expect(tasksOf(queues, ended)).toEqual({ a: 3, b: 3, c: 3 });
  });

  it.each(['a', 'b'])('is reclaimed from the lower priority, %s, of queues that borrowed as much', (low) => {
    const borrowers = ['a', 'b'].map((name) => job(name, name, { tasks: 4, priority: name === low ? 0 : 9 }));
    const tasks = tasksOf(queues, [...borrowers, job('c', 'c', { tasks: 1, wanted: 2 })]);
    expect(tasks).toEqual({ a: 4, b: 4, c: 1, [low]: 3 });
  });

  it('is not reclaimed from a queue that is within its guarantee', () => {
    const jobs = queues.map(({ name }) => job(name, name, { tasks: 3 }));
    expect(tasksOf(queues, jobs)).toEqual({ a: 3, b: 3, c: 3 });
  });

  it('is reclaimed and granted in whole gangs', () => {
    const gang = { minMember: 3, wanted: 3 };
    const jobs = [
      job('a', 'a', { tasks: 3 }),
      job('gang', 'a', { ...gang, tasks: 3 }),
      job('b', 'b', { wanted: 1 }),
      job('c', 'c', gang),
    ];
    const [b, c] = [{ wanted: 1 }, gang];
    expect(tasksOf(queues, jobs)).toEqual({ a: 5, gang: 0, b: 1, c: 0 });
    const after = [job('a', 'a', { tasks: 5 }), job('b', 'b', { ...b, tasks: 1 }), job('c', 'c', c)];
    expect(tasksOf(queues, after)).toEqual({ a: 5, b: 1, c: 3 });
  });
});

/**
 * Runs the allocation repeatedly, with preempted tasks terminating immediately. Returns the admitted tasks
 * per job.
 */
function settle(queues: QueueTerms[], jobs: Applicant[]): Record<string, number> {
  for (let turn = 0; turn < 20; turn++) {
    const { tasks, reserved } = allocateShares({ queues, jobs });
    for (const one of jobs) {
      one.tasks = one.held = tasks.get(one.uid) ?? 0;
      one.reserved = reserved.get(one.uid) ?? 0;
    }
  }
  return Object.fromEntries(jobs.map(({ uid, tasks }) => [uid, tasks]));
}

describe('when usage exceeds the shared capacity', () => {
  it('a new guarantee preempts only as many tasks as it needs', () => {
    const queues = [queue('new', { guaranteed: { cpu: 4 } }), queue('old', { limit: { cpu: 200 } })];
    const running = job('old', 'old', { tasks: 100 });
    expect(settle(queues, [running, job('new', 'new', { wanted: 1 })])).toEqual({ old: 99, new: 1 });
  });

  it('a lowered guarantee causes no extra preemptions, however slowly tasks terminate', () => {
    const queues = [
      queue('lender', { guaranteed: { cpu: 50 } }),
      queue('guest', { guaranteed: { cpu: 10 } }),
    ];
    const [guest, lender] = [
      job('guest', 'guest', { tasks: 100 }),
      job('lender', 'lender', { wanted: 25, requests: { cpu: 2 } }),
    ];
    for (let turn = 0; turn < 120; turn++) {
      const { tasks, reserved } = allocateShares({ queues, jobs: [guest, lender] });
      for (const one of [guest, lender]) {
        one.tasks = tasks.get(one.uid) ?? 0;
        one.held = Math.max(one.tasks, one.held - 1);
        one.reserved = reserved.get(one.uid) ?? 0;
      }
      expect(guest.held + 2 * lender.held).toBeLessThanOrEqual(100);
    }
    expect([guest.tasks, lender.tasks]).toEqual([50, 25]);
  });

  it("a job preempts only as many tasks of its own queue as it needs, even at the queue's limit", () => {
    const queues = [queue('new', { guaranteed: { cpu: 4 } }), queue('old', { limit: { cpu: 100 } })];
    const jobs = [job('lesser', 'old', { tasks: 100 }), job('urgent', 'old', { priority: 1, wanted: 5 })];
    expect(settle(queues, jobs)).toEqual({ lesser: 95, urgent: 5 });
  });

  it('no capacity is reserved for a job that a lowered limit excludes', () => {
    const cell = queue('cell', { guaranteed: { cpu: 10 } });
    const jobs = [
      job('lesser', 'a', { tasks: 6, wanted: 6 }),
      job('urgent', 'a', { priority: 1, wanted: 4, reserved: 4, requests: { cpu: 1, gpu: 1 } }),
      job('other', 'b'),
    ];
    const queues = [queue('a', { limit: { gpu: 0 } }), queue('b'), cell];
    expect(settle(queues, jobs)).toEqual({ lesser: 6, urgent: 0, other: 4 });
  });

  it('no queue borrows more until usage drops', () => {
    const queues = [queue('a', { guaranteed: { cpu: 4 } }), queue('b')];
    const jobs = [job('old', 'b', { tasks: 10, wanted: 10 }), job('new', 'b')];
    expect(settle(queues, jobs)).toEqual({ old: 10, new: 0 });
    jobs[0]!.wanted = 3;
    expect(settle(queues, jobs)).toEqual({ old: 3, new: 1 });
  });
});

test('a queue admits by priority, then by age, and skips jobs that do not fit', () => {
  const queues = [queue('a', { limit: { cpu: 4 } })];
  const jobs = [
    job('old', 'a', { wanted: 1 }),
    job('large', 'a', { wanted: 1, priority: 2, requests: { cpu: 5 } }),
    job('new', 'a', { wanted: 9 }),
    job('important', 'a', { wanted: 2, priority: 1 }),
  ];
  expect(tasksOf(queues, jobs)).toEqual({ old: 1, large: 0, new: 1, important: 2 });
});

test('a job preempts others in its queue by the preemption rules, and only if that frees enough', () => {
  const queues = [queue('a', { limit: { cpu: 4 } })];
  const [batch, production] = [100_000, 200_000];
  const running = [
    job('batch', 'a', { wanted: 2, tasks: 2, priority: batch }),
    job('web', 'a', { wanted: 2, tasks: 2, priority: production }),
  ];
  const asking = (facts: Partial<Applicant>) => tasksOf(queues, [...running, job('new', 'a', facts)]);
  const ended = (tasks: number) => ({ ...running[0]!, tasks, held: tasks });
  expect(asking({ wanted: 1, priority: production })).toEqual({ batch: 1, web: 2, new: 0 });
  expect(
    tasksOf(queues, [ended(1), running[1]!, job('new', 'a', { wanted: 1, priority: production })]),
  ).toEqual({
    batch: 1,
    web: 2,
    new: 1,
  });
  expect(asking({ wanted: 1, priority: production + 1, requests: { cpu: 3 } })).toEqual({
    batch: 2,
    web: 2,
    new: 0,
  });
  expect(asking({ wanted: 1, priority: batch })).toEqual({ batch: 2, web: 2, new: 0 });
});

test('a job preempts only tasks that use a resource that it lacks', () => {
  const queues = [queue('a', { limit: { cpu: 100, gpu: 2 } })];
  const jobs = [
    job('gpu', 'a', { tasks: 2, wanted: 2, requests: { cpu: 1, gpu: 1 } }),
    job('cpu', 'a', { tasks: 50, wanted: 50 }),
    job('urgent', 'a', { priority: 1, wanted: 1, requests: { cpu: 1, gpu: 1 } }),
  ];
  expect(settle(queues, jobs)).toEqual({ gpu: 1, cpu: 50, urgent: 1 });
});

test('capacity that a job freed by preemption is not borrowed by another queue', () => {
  const queues = [queue('a'), queue('b'), queue('cell', { guaranteed: { cpu: 20 } })];
  const jobs = [
    job('lesser', 'a', { tasks: 20, wanted: 20 }),
    job('urgent', 'a', { priority: 1, wanted: 4 }),
    job('other', 'b', { wanted: 20 }),
  ];
  expect(settle(queues, jobs)).toEqual({ lesser: 16, urgent: 4, other: 0 });
});

test("two queues do not preempt each other's jobs forever", () => {
  const queues = [queue('a', { guaranteed: { cpu: 6 } }), queue('b', { guaranteed: { cpu: 4, memory: 2 } })];
  const jobs = [
    job('a-low', 'a', { wanted: 1, tasks: 1, requests: { cpu: 4 } }),
    job('a-high', 'a', { wanted: 1, priority: 1, requests: { cpu: 1, memory: 1 } }),
    job('b-low', 'b', { wanted: 1, tasks: 1, requests: { cpu: 1, memory: 2 } }),
    job('b-high', 'b', { wanted: 2, tasks: 1, priority: 1, requests: { cpu: 3 } }),
  ];
  const unchanged = { 'a-low': 1, 'a-high': 0, 'b-low': 1, 'b-high': 1 };
  expect(tasksOf(queues, jobs)).toEqual(unchanged);
  expect(settle(queues, jobs)).toEqual(unchanged);

  // A job that has no part in the cycle still preempts.
  const withOthers = [...queues, queue('c', { limit: { gpu: 1 } })];
  const others = [
    job('c-low', 'c', { wanted: 1, tasks: 1, requests: { gpu: 1 } }),
    job('c-high', 'c', { wanted: 1, priority: 1, requests: { gpu: 1 } }),
  ];
  expect(settle(withOthers, [...jobs, ...others])).toEqual({ ...unchanged, 'c-low': 0, 'c-high': 1 });

  // Without a-high there is no cycle, so b-high preempts.
  const rest = jobs.filter(({ uid }) => uid !== 'a-high');
  expect(settle(queues, rest)).toEqual({ 'a-low': 1, 'b-low': 0, 'b-high': 2 });
});

const amounts = (max: number) => fc.record({ cpu: fc.nat(max), memory: fc.nat(max) });
/** Generates queue settings. A limit is never below the guarantee, because API validation enforces that. */
const terms = fc
  .record({ guaranteed: amounts(8), above: fc.option(amounts(8)), weight: fc.integer({ min: 1, max: 3 }) })
  .map(({ guaranteed, above, weight }): Omit<QueueTerms, 'name'> => {
    const { cpu, memory } = guaranteed;
    const limit: QueueTerms['limit'] = above ? { cpu: cpu + above.cpu, memory: memory + above.memory } : {};
    return { guaranteed, limit, weight };
  });
const world = fc.record({
  queues: fc.array(fc.record({ first: terms, later: fc.option(terms) }), { minLength: 1, maxLength: 4 }),
  jobs: fc.array(
    fc.record({
      queue: fc.nat(3),
      from: fc.nat(12),
      priority: fc.nat(1),
      wanted: fc.integer({ min: 0, max: 12 }),
      minMember: fc.integer({ min: 1, max: 3 }),
      requests: fc.record({ cpu: fc.integer({ min: 1, max: 4 }), memory: fc.nat(3) }),
    }),
    { maxLength: 10 },
  ),
  ends: fc.iterator(fc.nat(3), { minLength: Number.POSITIVE_INFINITY }),
});

/** The iteration at which some queues change their guarantees and limits. */
const changeAt = 20;

sampled(
  'no limit is exceeded while jobs arrive, and every queue eventually gets its fair share',
  500,
  async (numRuns) => {
    await fc.assert(
      fc.property(world, ({ queues: all, jobs: drafts, ends }) => {
        let queues = all.map(({ first }, index) => queue(`q${index}`, first));
        const states = drafts.map(({ queue: at, ...draft }, index) => ({
          ...job(`j${index}`, `q${at % queues.length}`, draft),
          from: draft.from,
          minMember: Math.min(draft.minMember, Math.max(1, draft.wanted)),
        }));
        let changes = 0;
        for (let turn = 0; turn < 60; turn++) {
          const jobs = states.filter(({ from }) => from <= turn);
          if (turn === changeAt)
            queues = all.map(({ first, later }, index) => queue(`q${index}`, later ?? first));
          const had = jobs.map((one) => ({ ...one }));
          const { tasks, reserved, ledger } = allocateShares({ queues, jobs });
          changes = 0;
          for (const one of jobs) {
            const next = tasks.get(one.uid) ?? 0;
            changes += Number(next !== one.tasks) + Number(one.held > next);
            one.tasks = next;
            one.reserved = reserved.get(one.uid) ?? 0;
            one.held = Math.max(next, one.held);
          }
          // These checks run in every turn, and assert() costs far less than expect().
          expectWithin(queues, jobs, had);
          for (const one of queues) assert.deepEqual(ledger.usedBy(one), usedBy(one, jobs));
          for (const one of jobs) {
            one.held = Math.max(one.tasks, one.held - (ends.next().value ?? 1));
            assert(one.tasks === 0 || one.tasks >= one.minMember, 'a gang is incomplete');
          }
        }
        expect(changes).toBe(0);
        expectFair(queues, states);
      }),
      { numRuns },
    );
  },
);

function usedBy({ name }: QueueTerms, jobs: readonly Applicant[]): Record<string, number> {
  const used: Record<string, number> = {};
  for (const { queue: own, held, requests } of jobs) {
    if (own !== name) continue;
    for (const [resource, amount] of Object.entries(requests))
      used[resource] = (used[resource] ?? 0) + held * amount;
  }
  return used;
}

/**
 * Checks that usage is within the limits and the shared capacity, or at least has not grown since the
 * previous state `had`.
 */
function expectWithin(
  queues: readonly QueueTerms[],
  jobs: readonly Applicant[],
  had: readonly Applicant[],
): void {
  for (const resource of ['cpu', 'memory']) {
    let [all, shared] = [0, 0];
    const before = had.reduce(
      (sum, { held, tasks, reserved, requests }) =>
        sum + Math.max(held, tasks + reserved) * (requests[resource] ?? 0),
      0,
    );
    for (const one of queues) {
      const used = usedBy(one, jobs)[resource] ?? 0;
      const most = one.limit[resource] ?? Number.POSITIVE_INFINITY;
      assert(used <= Math.max(most, usedBy(one, had)[resource] ?? 0), 'a queue exceeds its limit');
      all += used;
      shared += one.guaranteed[resource] ?? 0;
    }
    assert(all <= Math.max(shared, before), 'the queues exceed the shared capacity');
  }
}

/**
 * Checks that no waiting job would fit into idle capacity, into its queue's guarantee, or in place of
 * lower-priority jobs. The last does not apply to a job that would start a cycle of preemptions.
 */
function expectFair(queues: readonly QueueTerms[], jobs: readonly Applicant[]): void {
  const { barred } = allocateShares({ queues, jobs });
  const ledger = new Ledger(queues);
  for (const one of jobs)
    ledger.charge(queues.find(({ name }) => name === one.queue)!, one.requests, one.tasks);
  for (const one of jobs.filter(({ tasks, wanted }) => tasks < wanted)) {
    const own = queues.find(({ name }) => name === one.queue)!;
    const portion = Math.max(1, one.minMember - one.tasks);
    const lesser = barred.has(one.uid)
      ? []
      : jobs.filter(({ queue: name, priority }) => name === one.queue && priority < one.priority);
    for (const other of lesser) ledger.charge(own, other.requests, -other.tasks);
    expect(ledger.headroom(own, one.requests)).toBeLessThan(portion);
    for (const other of lesser) ledger.charge(own, other.requests, other.tasks);
    expect(
      Math.min(
        ledger.accountOf(own).headroomInGuarantee(one.requests),
        ledger.accountOf(own).headroom(one.requests),
      ),
    ).toBeLessThan(portion);
  }
}

it('a preemption that cannot succeed does not try every task of its victims', () => {
  const queues = [queue('a', { guaranteed: { cpu: 100_000 }, limit: { cpu: 100_000 } })];
  const low = job('low', 'a', { wanted: 100_000, tasks: 100_000 });
  const high = (cpu: number) => job('high', 'a', { priority: 100, wanted: 1, requests: { cpu } });
  const checks = vi.spyOn(Ledger.prototype, 'shortOf');
  expect(tasksOf(queues, [low, high(100_001)])).toEqual({ low: 100_000, high: 0 });
  const count = checks.mock.calls.length;
  checks.mockRestore();
  expect(count).toBeLessThan(1000);
  expect(tasksOf(queues, [low, high(500)])['low']).toBe(99_500);
});
