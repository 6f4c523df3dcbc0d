import { describe, expect, test } from 'vitest';
import { currentOrNextWindow, windowCauses } from '../../../../api/kinds/reservations/reservation-window.ts';

const at = (time: string): number => Date.parse(time);
const daily = { from: '02:00', until: '04:00' };

describe('the window of a reservation', () => {
  test('is unbounded if no time is specified', () => {
    expect(currentOrNextWindow({}, 0)).toEqual({ fromMs: -Infinity, untilMs: Infinity });
  });

  test('no longer exists after its end time', () => {
    const spec = { from: '2027-01-01T02:00:00Z', until: '2027-01-01T04:00:00Z' };
    expect(currentOrNextWindow(spec, at('2027-01-01T03:59:59Z'))?.untilMs).toBe(at(spec.until));
    expect(currentOrNextWindow(spec, at('2027-01-01T04:00:00Z'))).toBeUndefined();
  });

  test.each([
    ['2027-01-01T01:00:00Z', '2027-01-01T02:00:00Z'],
    ['2027-01-01T02:00:00Z', '2027-01-01T02:00:00Z'],
    ['2027-01-01T03:00:00Z', '2027-01-01T02:00:00Z'],
    ['2027-01-01T04:00:00Z', '2027-01-02T02:00:00Z'],
  ])('that repeats daily: at %s the current or next window starts at %s', (now, from) => {
    const fromMs = at(from);
    expect(currentOrNextWindow(daily, at(now))).toEqual({ fromMs, untilMs: fromMs + 2 * 3_600_000 });
  });

  test('may span midnight', () => {
    const night = { from: '22:00', until: '02:00' };
    expect(currentOrNextWindow(night, at('2027-01-02T01:00:00Z'))?.fromMs).toBe(at('2027-01-01T22:00:00Z'));
  });

  test('that repeats daily uses its time zone', () => {
    const there = { ...daily, timeZone: 'Europe/Berlin' };
    expect(currentOrNextWindow(there, at('2027-07-01T00:30:00Z'))?.fromMs).toBe(at('2027-07-01T00:00:00Z'));
  });

  test.each([
    [{ from: 'soon' }, 'spec.from'],
    [{ from: '2027-02-01T00:00:00' }, 'spec.from'],
    [{ from: '25:00', until: '04:00' }, 'spec.from'],
    [{ from: '02:00' }, 'spec.until'],
    [{ from: '02:00', until: '02:00' }, 'spec.until'],
    [{ from: '2027-02-01T00:00:00Z', until: '2027-01-01T00:00:00Z' }, 'spec.until'],
    [{ ...daily, timeZone: 'Mars' }, 'spec.timeZone'],
  ])('rejects %o', (spec, field) => {
    expect(windowCauses(spec).map((cause) => cause.field)).toEqual([field]);
  });
});

test('the hour of a time of day needs no leading zero', () => {
  const spec = { from: '2:00', until: '9:30' };
  expect(windowCauses(spec)).toEqual([]);
  expect(currentOrNextWindow(spec, Date.UTC(2030, 0))).toEqual({
    fromMs: Date.UTC(2030, 0, 1, 2),
    untilMs: Date.UTC(2030, 0, 1, 9, 30),
  });
  expect(windowCauses({ from: '2:00', until: '02:00' })).toMatchObject([{ field: 'spec.until' }]);
});
