import { describe, expect, it } from 'vitest';
import {
  lastTime,
  nextTime,
  scheduleProblem,
  timeZoneProblem,
} from '../../../../api/kinds/jobs/cron-schedule.ts';

const iso = (ms: number | undefined): string | undefined =>
  ms === undefined ? undefined : new Date(ms).toISOString().slice(0, 16);

/**
 * Returns the next `count` run times after `start` for a schedule in Europe/Berlin. `start` and the results
 * are in UTC.
 */
function inBerlin(schedule: string, start: string, count: number): string[] {
  const runs: string[] = [];
  for (let at = Date.parse(`${start}Z`); runs.length < count; runs.push(iso(at)!))
    at = nextTime({ schedule, timeZone: 'Europe/Berlin' }, at)!;
  return runs;
}

describe('a cron schedule', () => {
  it.each([
    ['*/15 * * * *', '2030-01-01T00:00', '2030-01-01T00:15'],
    ['30 4 1 * *', '2030-01-01T00:00', '2030-01-01T04:30'],
    ['@daily', '2030-01-01T00:00', '2030-01-02T00:00'],
    ['0 12 ? * MON', '2030-01-01T00:00', '2030-01-07T12:00'],
    ['5/15 * * * *', '2030-01-01T00:05', '2030-01-01T00:20'],
    ['5/15 * * * *', '2030-01-01T00:50', '2030-01-01T01:05'],
    ['0 0 * * WED/2', '2030-01-05T00:00', '2030-01-09T00:00'],
    // As in Kubernetes, a day matches if either the day of the month or the day of the week matches.
    ['0 0 */2 * 1', '2030-01-05T12:00', '2030-01-07T00:00'],
    ['0 0 13 * FRI', '2030-01-05T00:00', '2030-01-11T00:00'],
    ['0 0 29 2 *', '2030-01-01T00:00', '2032-02-29T00:00'],
  ])('%s after %s next runs at %s', (schedule, after, next) => {
    expect(iso(nextTime({ schedule }, Date.parse(`${after}:00Z`)))).toBe(next);
  });

  it('with @every runs at fixed intervals from its start time', () => {
    const sinceMs = Date.parse('2030-01-01T00:10:30Z');
    const schedule = { schedule: '@every 1h30m', sinceMs };
    expect(iso(nextTime(schedule, sinceMs))).toBe('2030-01-01T01:40');
    expect(iso(nextTime(schedule, sinceMs + 5_400_000))).toBe('2030-01-01T03:10');
    const untilMs = sinceMs + 20_000_000;
    expect(iso(lastTime(schedule, { afterMs: sinceMs, untilMs }))).toBe('2030-01-01T04:40');
    expect(lastTime(schedule, { afterMs: sinceMs, untilMs: sinceMs + 5_399_999 })).toBeUndefined();
    expect(nextTime({ schedule: '@every 1d' }, 0)).toBe(86_400_000);
    expect(nextTime({ schedule: '@every 5s' }, 0)).toBe(60_000);
  });

  it('is due at exactly the scheduled time, and not before', () => {
    const dueMs = Date.parse('2030-01-02T06:00:00Z');
    const afterMs = dueMs - 3 * 86_400_000;
    const lastUntil = (untilMs: number) => lastTime({ schedule: '0 6 * * *' }, { afterMs, untilMs });
    expect(lastUntil(dueMs - 1)).toBe(dueMs - 86_400_000);
    expect([lastUntil(dueMs), lastUntil(dueMs + 1), lastUntil(dueMs + 999)]).toEqual([dueMs, dueMs, dueMs]);
    expect(lastTime({ schedule: '0 6 * * *' }, { afterMs: dueMs, untilMs: dueMs + 999 })).toBeUndefined();
  });

  it('finds its most recent run, even if it was years ago or one of many', () => {
    const untilMs = Date.parse('2031-12-31T00:00:00Z');
    const last = (schedule: string) => iso(lastTime({ schedule }, { afterMs: 0, untilMs }));
    expect(last('0 0 29 2 *')).toBe('2028-02-29T00:00');
    expect(last('* * 1 1 *')).toBe('2031-01-01T23:59');
  });

  it('uses its time zone, and runs each time of day once across a daylight saving change', () => {
    const inSpring = inBerlin('30 2 * * *', '2030-03-30T12:00', 2);
    expect(inSpring).toEqual(['2030-03-31T01:00', '2030-04-01T00:30']);
    const inAutumn = inBerlin('0,30 2 * * *', '2030-10-26T12:00', 3);
    expect(inAutumn).toEqual(['2030-10-27T00:00', '2030-10-27T00:30', '2030-10-28T01:00']);
  });

  it('with a minute interval keeps running through the repeated hour when daylight saving ends', () => {
    const runs = inBerlin('*/20 * * * *', '2030-10-27T00:20', 5);
    expect(runs.map((time) => time.slice(11))).toEqual(['00:40', '01:00', '01:20', '01:40', '02:00']);
  });

  it.each(['*/20 * * * *', '30 2 * * *'])(
    'always returns a future time, even during a repeated hour (%s)',
    (schedule) => {
      for (let minute = 0; minute < 180; minute++) {
        const nowMs = Date.parse('2030-10-27T00:00:00Z') + minute * 60_000;
        expect(nextTime({ schedule, timeZone: 'Europe/Berlin' }, nowMs)).toBeGreaterThan(nowMs);
      }
    },
  );

  it.each([
    ['* * * * *', undefined],
    ['* * * * * *', /five fields/],
    ['', /five fields/],
    ['TZ=UTC 0 0 * * *', /timeZone/],
    ['61 * * * *', /minute/],
    ['*/0 * * * *', /stepping/],
    ['@reboot', /not supported/],
    ['@every', /such as @every 1h30m/],
    ['@every 1w', /interval in d, h, m or s/],
    ['0 0 30 2 *', /does not match any date/],
    ['0 0 31 2,4,6,9,11 *', /does not match any date/],
  ])('%j is validated with the result %s', (schedule, problem) => {
    if (problem) expect(scheduleProblem(schedule)).toMatch(problem);
    else expect(scheduleProblem(schedule)).toBeUndefined();
  });

  it('accepts only IANA time zones', () => {
    expect(timeZoneProblem('Europe/Berlin')).toBeUndefined();
    expect(timeZoneProblem('Mars/Olympus')).toContain('IANA');
  });
});
