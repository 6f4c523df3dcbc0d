import { expect, it } from 'vitest';
import { parsePastTime } from '../../../cli/history/parse-time.ts';

/** A Thursday, in the local time zone. */
const now = new Date(2026, 11, 24, 15, 30, 0).getTime();

it.each([
  ['now', [2026, 11, 24, 15, 30, 0]],
  ['90m', [2026, 11, 24, 14, 0, 0]],
  ['02:00', [2026, 11, 24, 2, 0, 0]],
  ['18:04:30', [2026, 11, 23, 18, 4, 30]],
  ['today', [2026, 11, 24, 0, 0, 0]],
  ['yesterday', [2026, 11, 23, 0, 0, 0]],
  ['Yesterday 18:04', [2026, 11, 23, 18, 4, 0]],
  ['monday', [2026, 11, 21, 0, 0, 0]],
  ['thursday 9:15', [2026, 11, 17, 9, 15, 0]],
  ['2026-12-01', [2026, 11, 1, 0, 0, 0]],
  ['2026-12-01 07:30', [2026, 11, 1, 7, 30, 0]],
] as const)('%s', (text, [year, month, day, ...time]) => {
  expect(parsePastTime(text, '--from', now)).toBe(new Date(year, month, day, ...time).getTime());
});

it('accepts RFC 3339 and rejects invalid times', () => {
  expect(parsePastTime('2026-12-24T02:00:00Z', '--from', now)).toBe(Date.UTC(2026, 11, 24, 2));
  for (const text of ['', '25:00', 'someday', 'yesterday 1', '12'])
    expect(() => parsePastTime(text, '--from', now)).toThrow('--from: ');
});
