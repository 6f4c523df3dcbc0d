import { expect, test } from 'vitest';
import { LearnedIdleTime } from '../../../scheduler/cluster-autoscaler/learned-idle-time.ts';

/** Three machines are needed for five minutes, and then not for each of the pauses, in seconds. */
function after(pauses: number[]) {
  const learned = new LearnedIdleTime();
  let nowMs = 0;
  for (const seconds of pauses) {
    learned.observe(3, nowMs);
    learned.observe(0, (nowMs += 300_000));
    nowMs += seconds * 1000;
  }
  learned.observe(3, nowMs);
  return learned;
}

test('keeps machines through pauses that cost less than new machines', () => {
  expect(after([]).idleAfterMs(90)).toBe(0);
  expect(after([100, 110, 100]).idleAfterMs(90)).toBe(120_000);
  expect(after([100, 110, 100]).idleAfterMs(10)).toBe(0);
  expect(after([100, 3000, 3000]).idleAfterMs(90)).toBe(0);
});

test('recent pauses count more than earlier ones', () => {
  const [short, long] = [Array(40).fill(100), Array(40).fill(900)];
  expect(after([...long, ...short]).idleAfterMs(90)).toBe(120_000);
  expect(after([...short, ...long]).idleAfterMs(90)).toBe(0);
});
