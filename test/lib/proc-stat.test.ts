import { expect, it } from 'vitest';
import { parseProcStat } from '../../lib/proc-stat.ts';

it('parses a process whose name contains spaces and parentheses', () => {
  expect(parseProcStat('7 (a) b) S 1 2 3 0 -1 0 9 9 9 9 10 20 30 40 20 0 1 0 5555 9 9\n')).toEqual({
    state: 'S',
    parent: 1,
    group: 2,
    session: 3,
    cpuTicks: 100,
    startTicks: '5555',
  });
  expect(parseProcStat('')).toBeUndefined();
});
