import { describe, expect, it } from 'vitest';
import {
  type Candidate,
  decideEviction,
  type EvictionView,
  initialEvictionState,
  rank,
} from '../../../nodeagent/eviction/decide-eviction.ts';
import { parseThresholds } from '../../../nodeagent/eviction/thresholds.ts';

const mebibyte = 1024 ** 2;
const nothing = { hard: '', soft: '', softGrace: '', minimumReclaim: '' };

function candidate(uid: string, changes: Partial<Candidate> = {}): Candidate {
  const unused = { requestedMemoryBytes: 0, memoryBytes: 0, requestedDiskBytes: 0, diskBytes: 0 };
  return { uid, priority: 100_000, ...unused, inodes: 0, processes: 0, ...changes };
}

function view(changes: Partial<EvictionView> = {}): EvictionView {
  return {
    observations: { 'memory.available': { available: 50 * mebibyte, capacity: 1000 * mebibyte } },
    thresholds: parseThresholds({ ...nothing, hard: 'memory.available<100Mi' }),
    tasks: [candidate('a')],
    isDiskReclaimed: false,
    transitionMs: 300_000,
    nowMs: 1000,
    ...changes,
  };
}

const free = (mebibytes: number) => ({
  'memory.available': { available: mebibytes * mebibyte, capacity: 1000 * mebibyte },
});

describe('eviction order', () => {
  const memory = (used: number, requested: number, priority = 100_000): Partial<Candidate> => ({
    priority,
    memoryBytes: used * mebibyte,
    requestedMemoryBytes: requested * mebibyte,
  });
  it.each<[string, Record<string, Partial<Candidate>>, string]>([
    [
      'the lower band, however little it uses',
      { prod: memory(900, 0, 200_000), best: memory(1, 100, -5), batch: memory(500, 0) },
      'best batch prod',
    ],
    [
      'a batch task above its request before a pod without a class that stays within its own',
      { pod: memory(500, 600, 0), batch: memory(20, 10) },
      'batch pod',
    ],
    ['monitoring last', { mon: memory(9, 0, 300_000), prod: memory(1, 2, 200_000) }, 'prod mon'],
    [
      'within a band, tasks above their request first',
      { over: memory(20, 10), under: memory(500, 600) },
      'over under',
    ],
    [
      'of those, the lower priority',
      { high: memory(900, 0, 150_000), low: memory(20, 10, 100_000) },
      'low high',
    ],
    [
      'then the task furthest above its request',
      { some: memory(30, 10), more: memory(400, 300) },
      'more some',
    ],
    ['equals by their uid', { b: memory(1, 0), a: memory(1, 0) }, 'a b'],
    [
      'builders, then deployers, before tasks of a lower priority',
      { a: { priority: -1 }, b: { expendability: 990 }, c: { expendability: 1000 } },
      'c b a',
    ],
  ])('%s', (_rule, tasks, order) => {
    const all = Object.entries(tasks).map(([uid, changes]) => candidate(uid, changes));
    expect(
      rank(all, 'memory.available')
        .map(({ uid }) => uid)
        .join(' '),
    ).toBe(order);
  });

  it('ranks by disk, inode or process usage for the corresponding signal', () => {
    const tasks = [
      candidate('disk', { diskBytes: 9, inodes: 1, processes: 1 }),
      candidate('files', { diskBytes: 1, inodes: 9, processes: 2 }),
      candidate('forks', { processes: 9 }),
    ];
    expect(rank(tasks, 'nodefs.available')[0]?.uid).toBe('disk');
    expect(rank(tasks, 'nodefs.inodesFree')[0]?.uid).toBe('files');
    expect(rank(tasks, 'pid.available')[0]?.uid).toBe('forks');
  });
});

describe('an eviction', () => {
  it('by a hard threshold has no grace period, and names the resource that is low', () => {
    const tasks = [candidate('a', { memoryBytes: 64 * mebibyte, requestedMemoryBytes: 32 * mebibyte })];
    const { evict, pressures } = decideEviction(view({ tasks }), initialEvictionState);
    expect(evict).toEqual({
      uid: 'a',
      graceSeconds: 0,
      message:
        'the node was low on memory.available: 50Mi is left, less than the eviction threshold of 100Mi; the task used 64Mi and had requested 32Mi',
    });
    expect([...pressures.keys()]).toEqual(['MemoryPressure']);
  });

  it('waits until the previously evicted task has terminated', () => {
    expect(decideEviction(view({ leaving: 'at once' }), initialEvictionState).evict).toBeUndefined();
  });

  it('by a hard threshold cuts short the grace period of a terminating task that ranks first', () => {
    const tasks = [
      candidate('leaving', { isEnding: true, memoryBytes: 9 * mebibyte }),
      candidate('staying', { memoryBytes: 5 * mebibyte }),
    ];
    const { evict } = decideEviction(view({ tasks, leaving: 'in time' }), initialEvictionState);
    expect(evict).toMatchObject({ uid: 'leaving', graceSeconds: 0 });
    const thresholds = parseThresholds({
      ...nothing,
      soft: 'memory.available<20%',
      softGrace: 'memory.available=0s',
    });
    expect(decideEviction(view({ tasks, thresholds }), initialEvictionState).evict?.uid).toBe('staying');
    expect(
      decideEviction(view({ tasks, thresholds, leaving: 'in time' }), initialEvictionState).evict,
    ).toBeUndefined();
  });

  it('by a hard threshold precedes one by a soft threshold on another signal', () => {
    const thresholds = parseThresholds({
      ...nothing,
      hard: 'pid.available<10%',
      soft: 'memory.available<20%',
      softGrace: 'memory.available=0s',
    });
    const observations = { ...free(50), 'pid.available': { available: 5, capacity: 100 } };
    const { evict } = decideEviction(view({ thresholds, observations }), initialEvictionState);
    expect(evict?.message).toMatch(/low on pid\.available/);
  });

  it("by a soft threshold waits for the threshold's grace period, and keeps the task's grace period", () => {
    const thresholds = parseThresholds({
      ...nothing,
      soft: 'memory.available<20%',
      softGrace: 'memory.available=1m30s',
    });
    const first = decideEviction(view({ thresholds }), initialEvictionState);
    expect(first.evict).toBeUndefined();
    expect(first.pressures.size).toBe(0);
    const later = decideEviction(view({ thresholds, nowMs: 91_000 }), first.memory);
    expect(later.evict).toMatchObject({ uid: 'a', graceSeconds: undefined });
    const past = decideEviction(view({ thresholds, observations: free(900), nowMs: 92_000 }), later.memory);
    const again = decideEviction(view({ thresholds, nowMs: 93_000 }), past.memory);
    expect(again.evict).toBeUndefined();
  });

  it('continues until the minimum reclaim is reached', () => {
    const thresholds = parseThresholds({
      ...nothing,
      hard: 'memory.available<100Mi',
      minimumReclaim: 'memory.available=50Mi',
    });
    expect(
      decideEviction(view({ thresholds, observations: free(120) }), initialEvictionState).evict,
    ).toBeUndefined();
    const { memory } = decideEviction(view({ thresholds }), initialEvictionState);
    expect(decideEviction(view({ thresholds, observations: free(120) }), memory).evict).toBeDefined();
    expect(decideEviction(view({ thresholds, observations: free(150) }), memory).evict).toBeUndefined();
  });

  it('for disk pressure happens only after garbage collection', () => {
    const thresholds = parseThresholds({ ...nothing, hard: 'nodefs.available<10%' });
    const observations = { 'nodefs.available': { available: 5, capacity: 100 } };
    const disk = { thresholds, observations, tasks: [candidate('a', { diskBytes: 1 })] };
    expect(decideEviction(view(disk), initialEvictionState)).toMatchObject({ reclaimDisk: true });
    expect(decideEviction(view(disk), initialEvictionState).evict).toBeUndefined();
    const { reclaimDisk, evict } = decideEviction(
      view({ ...disk, isDiskReclaimed: true }),
      initialEvictionState,
    );
    expect(reclaimDisk).toBe(false);
    expect(evict?.message).toMatch(/low on nodefs\.available: .* less than the eviction threshold of 10%/);
  });

  it('for memory pressure does not wait for disk garbage collection', () => {
    const thresholds = parseThresholds({ ...nothing, hard: 'memory.available<100Mi,nodefs.available<10%' });
    const observations = { ...free(50), 'nodefs.available': { available: 5, capacity: 100 } };
    const decision = decideEviction(view({ thresholds, observations }), initialEvictionState);
    expect(decision).toMatchObject({ reclaimDisk: true, evict: { uid: 'a' } });
  });
});

describe('a full disk', () => {
  const thresholds = parseThresholds({ ...nothing, hard: 'nodefs.available<5%,pid.available<10' });
  const withFree = (gibibytes: number, changes: Partial<EvictionView> = {}): EvictionView => {
    const disk = { available: gibibytes * 1024 * mebibyte, capacity: 100 * 1024 * mebibyte };
    const observations = { 'nodefs.available': disk, ...changes.observations };
    return view({ thresholds, isDiskReclaimed: true, ...changes, observations });
  };
  const database = candidate('database', { priority: 0, diskBytes: 2 * mebibyte });
  const writer = candidate('writer', { priority: 200_000, diskBytes: 900 * mebibyte });

  it('evicts no task that would free almost nothing', () => {
    const decide = (...tasks: Candidate[]) => decideEviction(withFree(0, { tasks }), initialEvictionState);
    expect(decide(database, writer).evict?.uid).toBe('writer');
    expect([decide(database).evict, [...decide(database).pressures.keys()]]).toEqual([
      undefined,
      ['DiskPressure'],
    ]);
  });

  it('does not prevent an eviction for another shortage', () => {
    const observations = { 'pid.available': { available: 1, capacity: 100 } };
    const { evict } = decideEviction(withFree(0, { tasks: [database], observations }), initialEvictionState);
    expect(evict?.message).toContain('low on pid.available');
  });

  it('stops being reported as soon as there is ample space, unless a task was evicted for it', () => {
    const isPressed = (task: Candidate, gibibytes: number): boolean => {
      const { memory } = decideEviction(withFree(0, { tasks: [task] }), initialEvictionState);
      const next = decideEviction(withFree(gibibytes, { nowMs: 3000 }), memory);
      return decideEviction(withFree(gibibytes, { nowMs: 5000 }), next.memory).pressures.has('DiskPressure');
    };
    expect([isPressed(database, 6), isPressed(database, 8), isPressed(writer, 8)]).toEqual([
      true,
      false,
      true,
    ]);
  });
});

describe('a pressure condition', () => {
  it('stays set for the transition period after it was last observed', () => {
    const { memory } = decideEviction(view(), initialEvictionState);
    const past = { observations: free(900) };
    expect(decideEviction(view({ ...past, nowMs: 200_000 }), memory).pressures.size).toBe(1);
    expect(decideEviction(view({ ...past, nowMs: 302_000 }), memory).pressures.size).toBe(0);
  });
});

describe('thresholds', () => {
  it.each([
    ['an unknown signal', { hard: 'cpu.available<5%' }, /eviction-hard: "cpu\.available<5%"/],
    ['no amount', { hard: 'memory.available<much' }, /eviction-hard/],
    ['a soft one without grace', { soft: 'memory.available<1Gi' }, /eviction-soft-grace-period must specify/],
    ['an invalid grace period', { softGrace: 'memory.available=soon' }, /eviction-soft-grace-period/],
  ])('with %s are rejected', (_what, flags, message) => {
    expect(() => parseThresholds({ ...nothing, ...flags })).toThrow(message);
  });
});
