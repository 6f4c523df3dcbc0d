/** Tests the record of the times that a CronWorkflow has started. */
import { expect, test } from 'vitest';
import {
  hasStarted,
  maxStartedRanges,
  type StartedRange,
  withStarted,
} from '../../../../api/kinds/workflows/started-ranges.ts';

const hour = 3_600_000;
const recorded = (hours: number[]): StartedRange[] =>
  hours.reduce<StartedRange[]>((ranges, at) => withStarted(ranges, at * hour, { schedule: '@hourly' }), []);

test('consecutive times form one range in any order, and a gap stays open', () => {
  expect(recorded([3, 1, 6, 2, 2])).toEqual([
    { from: '1970-01-01T01:00:00Z', to: '1970-01-01T03:00:00Z' },
    { from: '1970-01-01T06:00:00Z', to: '1970-01-01T06:00:00Z' },
  ]);
});

test('a full record forgets its oldest single time, and keeps long ranges', () => {
  const ranges = recorded([1, 2, ...Array.from({ length: maxStartedRanges }, (_, at) => 10 + 2 * at)]);
  expect(ranges).toHaveLength(maxStartedRanges);
  expect([1, 10, 12].map((at) => hasStarted(ranges, at * hour))).toEqual([true, false, true]);
});
