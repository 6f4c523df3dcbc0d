/** Tests the record of the times that a CronWorkflow has started. */
import { expect, test } from 'vitest';
import { nextTime, type Schedule } from '../../../../api/kinds/jobs/cron-schedule.ts';
import {
  hasStarted,
  isPruned,
  maxStartedRanges,
  type StartedRecord,
  withStarted,
} from '../../../../api/kinds/workflows/started-ranges.ts';

const hour = 3_600_000;
const hourly = { schedule: '@every 1h' };
const recorded = (hours: number[], schedule: Schedule = hourly, first: StartedRecord = {}) =>
  hours.reduce((record, at) => withStarted(record, at * hour, schedule), first);

test('consecutive times form one range in any order, and a gap stays open', () => {
  expect(recorded([3, 1, 6, 2, 2]).startedRanges).toEqual([
    { from: '1970-01-01T01:00:00Z', to: '1970-01-01T03:00:00Z', ...hourly },
    { from: '1970-01-01T06:00:00Z', to: '1970-01-01T06:00:00Z', ...hourly },
  ]);
});

test('after a change of the schedule, only the times that really ran count as started', () => {
  const record = recorded([25], hourly, recorded([24, 48, 72], { schedule: '@daily' }));
  const hours = Array.from({ length: 100 }, (_, at) => at);
  expect(hours.filter((at) => hasStarted(record, at * hour, hourly))).toEqual([24, 25, 48, 72]);
});

test('a full record loses its oldest range, and says up to which time it is incomplete', () => {
  const record = recorded([1, 2, ...Array.from({ length: maxStartedRanges }, (_, at) => 10 + 2 * at)]);
  expect(record.startedRanges).toHaveLength(maxStartedRanges);
  expect([1, 2, 3].map((at) => isPruned(record, at * hour))).toEqual([true, true, false]);
  expect([3, 10, 11].map((at) => hasStarted(record, at * hour, hourly))).toEqual([false, true, false]);
});

test.each(['30 2 * * *', '30 * * * *', '0,30 1-3 * * *'])(
  'the times of "%s" stay one range across daylight saving changes',
  (text) => {
    const schedule = { schedule: text, timeZone: 'Europe/Berlin' };
    for (const start of ['2030-03-30T22:00:00Z', '2030-10-26T22:00:00Z']) {
      let record: StartedRecord = {};
      for (let ms = Date.parse(start), count = 0; count < 7; count++) {
        ms = nextTime(schedule, ms) ?? 0;
        expect(hasStarted(record, ms, schedule)).toBe(false);
        record = withStarted(record, ms, schedule);
        expect(hasStarted(record, ms, schedule)).toBe(true);
      }
      expect(record.startedRanges).toHaveLength(1);
    }
  },
);
