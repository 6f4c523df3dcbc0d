import { expect, it } from 'vitest';
import { isWorthReporting } from '../../../nodeagent/volumes/size-reports.ts';

const mebibyte = 2 ** 20;

it.each([
  ['the first measurement', undefined, 0, 0, true],
  ['a change of 5 %', 400, 350, 0, true],
  ['the first data in a volume', 0, 2, 0, true],
  ['growth of 1 % when the volume is nearly full', 840, 850, 0, true],
  ['a change of 1 % within a minute', 400, 410, 59, false],
  ['a change of 1 % after a minute', 400, 410, 60, true],
  ['a small change within ten minutes', 400, 402, 599, false],
  ['a small change after ten minutes', 400, 402, 600, true],
  ['no change', 400, 400, 86_400, false],
])('reporting %s of a 1000 MiB volume', (_what, reported, used, ageSeconds, isDue) => {
  const reportedBytes = reported === undefined ? undefined : reported * mebibyte;
  const change = { reportedBytes, usedBytes: used * mebibyte, capacityBytes: 1000 * mebibyte };
  expect(isWorthReporting({ ...change, ageMs: ageSeconds * 1000 })).toBe(isDue);
});
