import { expect, test } from 'vitest';
import {
  evictionForCpu,
  evictionForMemory,
  type OvercommitTask,
  starvingSince,
} from '../../../nodeagent/overcommit/decide-reclaim-eviction.ts';

const mebibyte = 1024 ** 2;
const reserveBytes = 100 * mebibyte;

const guest = (uid: string, changes: Partial<OvercommitTask> = {}): OvercommitTask => ({
  uid,
  priority: 100_000,
  requestedMemoryBytes: 300 * mebibyte,
  memoryBytes: 200 * mebibyte,
  workNanos: 1000,
  isEnding: false,
  ...changes,
});

const view = (leftMebibytes: number, ownersMebibytes = 0, atMs = 1000) => ({
  atMs,
  leftBytes: leftMebibytes * mebibyte,
  ownersBytes: ownersMebibytes * mebibyte,
  requestedBytes: 900 * mebibyte,
});

test('no task is evicted while enough memory is left, even if overcommitted tasks grow', () => {
  expect(evictionForMemory(view(101), { overcommitted: [guest('a')], reserveBytes })).toBeUndefined();
  expect(
    evictionForMemory(view(110, 500), {
      before: view(300, 500, 0),
      overcommitted: [guest('a')],
      reserveBytes,
    }),
  ).toBeUndefined();
});

test('an overcommitted task is evicted before a growing owner exhausts the memory', () => {
  const decided = evictionForMemory(view(300, 550), {
    before: view(350, 500, 0),
    overcommitted: [guest('a')],
    reserveBytes,
  });
  expect(decided).toMatchObject({ uid: 'a', graceSeconds: 5 });
  expect(decided?.message).toContain('the node had 300Mi of memory left, and the task used 200Mi');
});

test("growth beyond the owners' requests does not cause an early eviction", () => {
  const before = view(350, 900, 0);
  expect(
    evictionForMemory(view(300, 950), { before, overcommitted: [guest('a')], reserveBytes }),
  ).toBeUndefined();
});

test('eviction has no grace period when almost no memory is left', () => {
  expect(evictionForMemory(view(20), { overcommitted: [guest('a')], reserveBytes })?.graceSeconds).toBe(0);
});

test('evicts the lowest band first, then tasks above their request, then the least work that frees enough', () => {
  const first = (...overcommitted: OvercommitTask[]): string | undefined =>
    evictionForMemory(view(0), { overcommitted, reserveBytes })?.uid;
  const old = guest('old', { workNanos: 9e9 });
  expect(first(guest('batch'), { ...old, priority: -1 })).toBe('old');
  expect(first(guest('young'), { ...old, requestedMemoryBytes: 1 })).toBe('old');
  expect(first(old, guest('young'))).toBe('young');
  expect(first(old, guest('tiny', { memoryBytes: mebibyte }))).toBe('old');
  expect(first(guest('small', { memoryBytes: 2 * mebibyte }), guest('tiny', { memoryBytes: mebibyte }))).toBe(
    'small',
  );
});

test('memory that terminating tasks will free counts, so that no extra task is evicted', () => {
  const leaving = guest('leaving', { isEnding: true });
  expect(evictionForMemory(view(0), { overcommitted: [leaving, guest('b')], reserveBytes })).toBeUndefined();
  const little = { ...leaving, memoryBytes: mebibyte };
  expect(evictionForMemory(view(0), { overcommitted: [little, guest('b')], reserveBytes })?.uid).toBe('b');
});

test('an overcommitted task is evicted for CPU only after minutes of starvation', () => {
  const cpu = (atMs: number, leftMilli: number) => ({ atMs, leftMilli, requestedMilli: 2000 });
  const overcommitted = [guest('a')];
  expect(starvingSince(cpu(0, 500), undefined)).toBeUndefined();
  const since = starvingSince(cpu(1000, 100), undefined);
  expect(starvingSince(cpu(9000, 100), since)).toBe(1000);
  expect(evictionForCpu(cpu(200_000, 100), { since, overcommitted })).toBeUndefined();
  expect(evictionForCpu(cpu(301_000, 100), { since, overcommitted })?.message).toContain(
    'almost no spare CPU was available for 5 minutes (currently 100m)',
  );
  expect(evictionForCpu(cpu(301_000, 100), { since, overcommitted: [] })).toBeUndefined();
});
