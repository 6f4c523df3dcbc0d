// @module-tag ci
/** Tests the admission algorithm with a hierarchy of queues, past usage and starving jobs. */
import * as fc from 'fast-check';
import { describe, expect, it, test } from 'vitest';
import { allocateShares } from '../../../../controllers/scheduling/queue/fair-share.ts';
import { Ledger, type QueueTerms } from '../../../../controllers/scheduling/queue/ledger.ts';
import type { Applicant } from '../../../../controllers/scheduling/queue/shares.ts';

/** The queue `a/b` is a child of the queue `a`. */
const queue = (name: string, terms: Partial<QueueTerms> = {}): QueueTerms => ({
  name,
  parent: name.includes('/') ? name.slice(0, name.lastIndexOf('/')) : undefined,
  guaranteed: {},
  limit: {},
  weight: 1,
  ...terms,
});
const guaranteed = (name: string, cpu: number): QueueTerms => queue(name, { guaranteed: { cpu } });

let created = 0;
const job = (name: string, facts: Partial<Applicant> = {}): Applicant => ({
  queue: name,
  uid: name,
  priority: 0,
  createdMs: created++,
  wanted: 100,
  minMember: 1,
  tasks: 0,
  reserved: 0,
  held: facts.tasks ?? 0,
  requests: { cpu: 1 },
  ...facts,
});

function settle(queues: QueueTerms[], jobs: Applicant[]): Record<string, number> {
  for (let turn = 0; turn < 5; turn++) {
    const { tasks, reserved } = allocateShares({ queues, jobs });
    for (const one of jobs) {
      one.tasks = one.held = tasks.get(one.uid)!;
      one.reserved = reserved.get(one.uid)!;
    }
  }
  return Object.fromEntries(jobs.map(({ uid, tasks }) => [uid, tasks]));
}

describe('in a hierarchy', () => {
  it("children divide their parent's limit by weight", () => {
    const queues = [queue('p', { limit: { cpu: 9 } }), queue('p/a', { weight: 2 }), queue('p/b')];
    expect(settle(queues, [job('p/a'), job('p/b')])).toEqual({ 'p/a': 6, 'p/b': 3 });
  });

  it('weights apply level by level, so more children do not get a parent more', () => {
    const queues = [
      guaranteed('idle', 12),
      queue('p'),
      queue('p/a', { weight: 2 }),
      queue('p/b'),
      queue('q'),
    ];
    expect(settle(queues, [job('p/a'), job('p/b'), job('q')])).toEqual({ 'p/a': 4, 'p/b': 2, q: 6 });
  });

  it("a queue's idle guarantee goes to its sibling, even if an outsider has borrowed it", () => {
    const queues = [queue('p'), guaranteed('p/a', 4), guaranteed('p/b', 4), guaranteed('q', 2)];
    expect(settle(queues, [job('q', { tasks: 10 }), job('p/a')])).toEqual({ q: 2, 'p/a': 8 });
  });

  it('a guarantee is reclaimed from a sibling and from another branch, each down to its own', () => {
    const queues = [
      queue('p'),
      guaranteed('p/a', 5),
      guaranteed('p/b', 5),
      guaranteed('q', 10),
      queue('q/c'),
    ];
    const jobs = [job('p/b', { tasks: 8 }), job('q/c', { tasks: 12 }), job('p/a')];
    expect(settle(queues, jobs)).toEqual({ 'p/a': 5, 'p/b': 5, 'q/c': 10 });
  });

  it('a sibling returns what it borrowed before an outsider that borrowed elsewhere', () => {
    const queues = [
      queue('p'),
      guaranteed('p/a', 5),
      guaranteed('p/b', 5),
      queue('q'),
      guaranteed('idle', 5),
    ];
    const jobs = [job('p/b', { tasks: 10 }), job('q', { tasks: 5 }), job('p/a')];
    expect(settle(queues, jobs)).toEqual({ 'p/a': 5, 'p/b': 5, q: 5 });
  });

  it("a guarantee is reclaimed under a parent's limit, although other capacity is idle", () => {
    const queues = [
      queue('p', { limit: { cpu: 6 } }),
      guaranteed('p/a', 4),
      queue('p/b'),
      guaranteed('idle', 50),
    ];
    expect(settle(queues, [job('p/b', { tasks: 6 }), job('p/a')])).toEqual({ 'p/a': 4, 'p/b': 2 });
  });

  it("the jobs of a parent are guaranteed what its children's guarantees leave", () => {
    const queues = [guaranteed('p', 10), guaranteed('p/a', 7)];
    expect(settle(queues, [job('p/a', { tasks: 10 }), job('p')])).toEqual({ 'p/a': 7, p: 3 });
  });

  it("children's guarantees raise the parent's guarantee, but not its limit", () => {
    const children = [guaranteed('p/a', 4), guaranteed('p/b', 4)];
    const jobs = () => [job('p/a'), job('p/b')];
    expect(settle([guaranteed('p', 2), ...children], jobs())).toEqual({ 'p/a': 4, 'p/b': 4 });
    expect(settle([queue('p', { limit: { cpu: 6 } }), ...children], jobs())).toEqual({ 'p/a': 4, 'p/b': 2 });
  });

  it("a child's guarantee does not protect usage above its parent's lowered limit", () => {
    const queues = [queue('p', { limit: { cpu: 1 } }), guaranteed('p/a', 4), guaranteed('q', 3)];
    expect(settle(queues, [job('p/a', { tasks: 4 }), job('q')])).toEqual({ 'p/a': 1, q: 3 });
  });

  it('a claim that cannot succeed preempts nothing', () => {
    const queues = [
      queue('p', { limit: { cpu: 6 } }),
      guaranteed('p/a', 4),
      guaranteed('p/b', 4),
      queue('p/c'),
      queue('p/d'),
    ];
    const gang = job('p/b', { wanted: 4, minMember: 4 });
    const jobs = [job('p/a', { tasks: 4 }), job('p/d', { tasks: 2 }), job('p/c'), gang];
    expect(settle(queues, jobs)).toEqual({ 'p/a': 4, 'p/b': 0, 'p/c': 0, 'p/d': 2 });
  });
});

describe('past usage', () => {
  const past = { own: { cpu: 6 }, subtree: { cpu: 6 } };
  const queues = [queue('busy', { past }), queue('quiet'), guaranteed('idle', 10)];

  it('gives idle capacity to the other queue first', () => {
    expect(settle(queues, [job('busy'), job('quiet')])).toEqual({ busy: 2, quiet: 8 });
  });

  it('preempts nothing', () => {
    expect(settle(queues, [job('busy', { tasks: 10 }), job('quiet')])).toEqual({ busy: 10, quiet: 0 });
  });

  it('can pass a hold to a job of high priority, which then preempts only once', () => {
    const jobs = [
      job('a', { uid: 'low', wanted: 3, tasks: 3, requests: { cpu: 3 } }),
      job('a', { uid: 'urgent', wanted: 1, priority: 1, isOverdue: true, requests: { cpu: 1, memory: 1 } }),
      job('b', { uid: 'running', wanted: 1, tasks: 1, requests: { cpu: 1, memory: 3 } }),
      job('b', { uid: 'large', wanted: 1, isOverdue: true, requests: { cpu: 1, memory: 2 } }),
    ];
    const afterUseBy = (busy: string) => {
      const all = [guaranteed('a', 5), queue('b'), queue('idle', { guaranteed: { cpu: 5, memory: 4 } })];
      return settle(
        all.map((one) => (one.name === busy ? { ...one, past } : one)),
        jobs,
      );
    };
    // The starving job of queue b holds the last unit of memory.
    expect(afterUseBy('a')).toEqual({ low: 3, urgent: 0, running: 1, large: 0 });
    for (const busy of ['b', 'a', 'b'])
      expect(afterUseBy(busy)).toEqual({ low: 2, urgent: 1, running: 1, large: 0 });
  });
});

describe('a gang behind a stream of small jobs', () => {
  /** In each round the oldest small job finishes and another arrives. Returns the round in which the gang starts. */
  function startOf(queues: QueueTerms[], stream: string, facts: Partial<Applicant>): number | undefined {
    const small = (tasks: number) => job(stream, { uid: `small-${created}`, wanted: 1, tasks });
    const jobs = [1, 1, 1, 1].map(small);
    const gang = job('z', { uid: 'gang', wanted: 4, minMember: 4, ...facts });
    for (let round = 1; round <= 50; round++) {
      jobs.shift();
      jobs.push(small(0));
      if (settle(queues, [gang, ...jobs])['gang']) return round;
    }
    return undefined;
  }

  it.each([
    ['its own queue', [queue('z', { limit: { cpu: 4 } })], 'z'],
    ['its own queue, within the guarantee', [guaranteed('z', 4)], 'z'],
    ['another queue', [queue('a'), guaranteed('idle', 4), queue('z')], 'a'],
    ['a sibling', [guaranteed('p', 4), queue('p/a'), queue('z', { parent: 'p' })], 'p/a'],
  ])('in %s starts only if it is overdue', (_name, queues, stream) => {
    expect(startOf(queues, stream, {})).toBeUndefined();
    expect(startOf(queues, stream, { isOverdue: true })).toBe(4);
  });

  it('holds no capacity if services leave too little for it', () => {
    const jobs = [
      job('a', { uid: 'service', wanted: 1, tasks: 1, isEndless: true }),
      job('a', { uid: 'gang', wanted: 4, minMember: 4, isOverdue: true }),
      job('a', { uid: 'small' }),
    ];
    expect(settle([queue('a', { limit: { cpu: 4 } })], jobs)).toEqual({ service: 1, gang: 0, small: 3 });
  });
});

const resources = ['cpu', 'memory'];
const amounts = (max: number) => fc.record({ cpu: fc.nat(max), memory: fc.nat(max) });
const world = fc.record({
  queues: fc.array(
    fc.record({
      // The parent before and after a move. Parents come earlier in the list, which rules out cycles.
      parents: fc.tuple(fc.nat(6), fc.nat(6)),
      guaranteed: fc.oneof(amounts(8), fc.record({ cpu: fc.nat(8) }), fc.constant({})),
      above: fc.option(amounts(8), { freq: 2 }),
      weight: fc.integer({ min: 1, max: 3 }),
    }),
    { minLength: 2, maxLength: 7 },
  ),
  jobs: fc.array(
    fc.record({
      queue: fc.nat(6),
      from: fc.nat(12),
      priority: fc.nat(1),
      wanted: fc.integer({ min: 1, max: 12 }),
      minMember: fc.integer({ min: 1, max: 3 }),
      isOverdue: fc.boolean(),
      requests: fc.record({ cpu: fc.integer({ min: 1, max: 4 }), memory: fc.nat(3) }),
    }),
    { maxLength: 10, size: 'max' },
  ),
  preventsStarvation: fc.boolean(),
  noise: fc.iterator(fc.nat(3), { minLength: Number.POSITIVE_INFINITY }),
});

test('no subtree exceeds its limit, and preemption ends, while queues move and past usage changes', async () => {
  await fc.assert(
    fc.property(world, ({ queues: drafts, jobs: arrivals, preventsStarvation, noise }) => {
      const random = (): number => noise.next().value ?? 1;
      const queuesAt = (turn: number): QueueTerms[] =>
        drafts.map(({ parents, guaranteed: own, above, weight }, index) => {
          const parent = parents[turn < 20 ? 0 : 1] % (index + 1);
          const { cpu = 0, memory = 0 } = own as QueueTerms['guaranteed'];
          return queue(`q${index}`, {
            parent: parent === index ? undefined : `q${parent}`,
            guaranteed: own,
            limit: above ? { cpu: cpu + above.cpu, memory: memory + above.memory } : {},
            weight,
            past: { own: { cpu: 3 * random() }, subtree: { cpu: 3 * random() } },
          });
        });
      const states = arrivals.map(({ queue: at, ...facts }, index) => ({
        ...job(`q${at % drafts.length}`, { ...facts, uid: `j${index}` }),
        from: facts.from,
        minMember: Math.min(facts.minMember, facts.wanted),
        isOverdue: facts.isOverdue && preventsStarvation,
      }));
      const preemptions = new Set<string>();
      for (let turn = 0; turn < 70; turn++) {
        const [queues, jobs] = [queuesAt(turn), states.filter(({ from }) => from <= turn)];
        const before = queues.map((one) => subtreeUsage(one, queues, jobs));
        const { tasks, reserved } = allocateShares({ queues, jobs });
        // One preemption can come in any round, when a hold passes to another queue. Only a cycle repeats.
        if (turn > 20 && jobs.some((one) => tasks.get(one.uid)! < one.tasks)) {
          const state = jobs.map((one) => one.tasks + one.reserved).join();
          if (preemptions.has(state)) expect.fail(`round ${turn} preempts from the state ${state} again`);
          preemptions.add(state);
        }
        for (const one of jobs) {
          const next = tasks.get(one.uid)!;
          if (next > 0 && next < one.minMember) expect.fail(`${one.uid} has a part of its gang`);
          Object.assign(one, {
            tasks: next,
            reserved: reserved.get(one.uid),
            held: Math.max(next, one.held),
          });
        }
        for (const [at, one] of queues.entries())
          for (const [index, used] of subtreeUsage(one, queues, jobs).entries())
            if (used > Math.max(one.limit[resources[index]!] ?? used, before[at]![index]!))
              expect.fail(`${one.name} exceeds its limit in round ${turn}`);
        for (const one of jobs) one.held = Math.max(one.tasks, one.held - random() - (turn % 2));
      }
      if (!preventsStarvation) expectNothingIdle(queuesAt(70), states);
    }),
    { numRuns: 300 },
  );
});

function subtreeUsage({ name }: QueueTerms, queues: QueueTerms[], jobs: Applicant[]): number[] {
  const isBelow = (other: string | undefined): boolean =>
    other !== undefined && (other === name || isBelow(queues.find((one) => one.name === other)?.parent));
  const members = jobs.filter((one) => isBelow(one.queue));
  return resources.map((resource) =>
    members.reduce((sum, one) => sum + one.held * one.requests[resource]!, 0),
  );
}

/** Checks that no waiting job fits into idle capacity, or into guarantees that no limit stands in the way of. */
function expectNothingIdle(queues: QueueTerms[], jobs: Applicant[]): void {
  const ledger = new Ledger(queues);
  for (const one of jobs) ledger.charge({ name: one.queue }, one.requests, one.tasks);
  for (const { queue: name, requests, tasks, wanted, minMember } of jobs) {
    if (tasks === wanted) continue;
    const portion = Math.max(1, minMember - tasks);
    expect(ledger.headroom({ name }, requests)).toBeLessThan(portion);
    const { path } = ledger.accountOf({ name });
    const inLimits = ledger.headroom({ name }, requests, path.at(-2));
    const isOversubscribed = path.some(({ children, guaranteed: own }) =>
      resources.some(
        (one) =>
          children.reduce((sum, child) => sum + (child.guaranteed[one] ?? 0), 0) > (own[one] ?? Infinity),
      ),
    );
    if (!isOversubscribed)
      expect(Math.min(inLimits, path[0]!.headroomInGuarantee(requests))).toBeLessThan(portion);
  }
}
