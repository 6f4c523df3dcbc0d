import { expect, it } from 'vitest';
import { isOverloaded, ProcessCount } from '../../../../api/server/workers/load.ts';

const [busy, starved, idle] = [
  { busy: 1, cores: 1.1 },
  { busy: 1, cores: 0.4 },
  { busy: 0.05, cores: 0.05 },
];
const machine = { cores: 8, freeBytes: 8e9, processBytes: 5e8 };

it.each([
  ['grows under lasting load', [busy], {}, 5, 2],
  ['ignores a short burst', [busy], {}, 4, 1],
  ['does not grow while another process is idle', [busy, idle], {}, 5, 2],
  ['does not grow if other programs take the cores', [starved], {}, 5, 1],
  ['does not grow on a small machine', [busy], { cores: 3 }, 5, 1],
  ['does not grow without memory', [busy], { freeBytes: 2e9 }, 5, 1],
  ['outlasts a pause', [idle, idle], {}, 599, 2],
  ['shrinks after ten quiet minutes', [idle, idle], {}, 600, 1],
  ['never falls below one', [idle], {}, 600, 1],
])('the number of processes %s', (_what, loads, changes, reports, wanted) => {
  const count = new ProcessCount();
  expect(Array.from({ length: reports }, () => count.next(loads, { ...machine, ...changes })).at(-1)).toBe(
    wanted,
  );
});

it('only a busy process that does more than the others sheds clients', () => {
  const cases = [[busy, idle], [busy, busy], [busy], [{ busy: 0.4, cores: 0.4 }, idle]];
  expect(cases.map((all) => isOverloaded(all[0]!, all))).toEqual([true, false, false, false]);
});
