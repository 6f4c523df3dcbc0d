import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../lib/clock.ts';
import { doublingInterval, growingInterval, type PollOptions, poll, repeat } from '../../lib/poll.ts';

/** Starts a poll whose check returns `resultAt(time)`, and records the time and `isLast` of each check. */
function started<T>(options: Omit<PollOptions, 'clock'>, resultAt: (timeMs: number) => T) {
  const clock = new VirtualClock(0);
  const checks: [timeMs: number, isLast: boolean][] = [];
  const check = (isLast: boolean): T => {
    checks.push([clock.monotonicMs(), isLast]);
    return resultAt(clock.monotonicMs());
  };
  return { clock, checks, result: poll(check, { clock, ...options }) };
}

describe('poll', () => {
  it('returns the first truthy result, and leaves no timer behind', async () => {
    const { clock, checks, result } = started({ intervalMs: 100 }, (timeMs) => timeMs >= 150 && 'ready');
    await clock.advance(200);
    expect(await result).toBe('ready');
    expect(checks.map(([timeMs]) => timeMs)).toEqual([0, 100, 200]);
    expect(clock.pendingTimers).toBe(0);
  });

  it('checks a last time exactly at the timeout', async () => {
    const { clock, checks, result } = started({ intervalMs: 100, timeoutMs: 130 }, () => false);
    await clock.advance(1000);
    expect(await result).toBeUndefined();
    expect(checks).toEqual([
      [0, false],
      [100, false],
      [130, true],
    ]);
  });

  it('checks once with a timeout of 0', async () => {
    const { checks, result } = started({ intervalMs: 100, timeoutMs: 0 }, () => true);
    expect(await result).toBe(true);
    expect(checks).toEqual([[0, true]]);
  });

  it('checks a last time as soon as the signal aborts', async () => {
    const stop = new AbortController();
    const { clock, checks, result } = started({ intervalMs: 100, signal: stop.signal }, () => false);
    await clock.advance(30);
    stop.abort();
    expect(await result).toBeUndefined();
    expect(checks.at(-1)).toEqual([30, true]);
  });

  it('checks again at once when a pause is ended early', async () => {
    let wake = (): void => {};
    const onPause = (end: () => void): void => {
      wake = end;
    };
    const { clock, result } = started({ intervalMs: 100, onPause }, (timeMs) => timeMs);
    await clock.advance(30);
    wake();
    expect(await result).toBe(30);
  });

  it('ends with the error of a check', async () => {
    const { result } = started({ intervalMs: 100 }, () => Promise.reject(new Error('unreadable')));
    await expect(result).rejects.toThrow('unreadable');
  });
});

it('a growing interval is a twentieth of the time waited, between its minimum and 2 s', () => {
  expect([0, 800, 10_000, 600_000].map(growingInterval(40))).toEqual([40, 40, 500, 2000]);
});

it('a doubling interval doubles with each check, up to its limit', async () => {
  const { clock, checks } = started({ intervalMs: doublingInterval(50, 300), timeoutMs: 950 }, () => false);
  await clock.advance(1000);
  expect(checks.map(([timeMs]) => timeMs)).toEqual([0, 50, 150, 350, 650, 950]);
});

it('repeat acts after each interval, and not after the signal has aborted', async () => {
  const [clock, stop, times] = [new VirtualClock(0), new AbortController(), [] as number[]];
  const ended = repeat(() => times.push(clock.monotonicMs()), {
    clock,
    intervalMs: 100,
    signal: stop.signal,
  });
  await clock.advance(250);
  stop.abort();
  await ended;
  expect(times).toEqual([100, 200]);
});
