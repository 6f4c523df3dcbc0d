import { expect, it, vi } from 'vitest';
import { LivenessMonitor } from '../../../../api/meta/streams/liveness-monitor.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

const pulseOf = (answers: boolean) => {
  const clock = new VirtualClock();
  const told = { asked: 0, silentMs: [] as number[] };
  const pulse = new LivenessMonitor({
    clock,
    probe: async () => {
      told.asked++;
      if (!answers) throw new Error('no answer');
    },
    timeoutMs: 2_000,
    quietMs: () => 3_000,
    onUnresponsive: () => {
      told.silentMs.push(clock.monotonicMs());
      pulse.end();
    },
  });
  return { clock, pulse, told };
};

it('the liveness check gives up on a peer that sends nothing and fails its ping', async () => {
  const { clock, pulse, told } = pulseOf(false);
  const startMs = clock.monotonicMs();
  pulse.begin();
  await clock.advance(10_000);
  expect(told).toEqual({ asked: 1, silentMs: [startMs + 3_000] });
});

it('the liveness check keeps a peer that responds, and pings only a quiet peer while a request is in flight', async () => {
  const { clock, pulse, told } = pulseOf(true);
  pulse.begin();
  for (let second = 0; second < 10; second++) {
    await clock.advance(1_000);
    pulse.recordContact();
  }
  expect(told).toEqual({ asked: 0, silentMs: [] });
  await clock.advance(7_000);
  expect(told).toEqual({ asked: 2, silentMs: [] });
  pulse.end();
  await clock.advance(60_000);
  expect(told.asked).toBe(2);
});

/** Simulates a stalled process: returns a clock whose timers all fire `ms` late. */
const lateBy = (ms: number): VirtualClock => {
  const clock = new VirtualClock();
  const after = clock.after.bind(clock);
  return Object.assign(clock, { after: (delayMs: number, act: () => void) => after(delayMs + ms, act) });
};

it.each([
  ['even if the local timers always fire late', 'never', 1],
  ['unless its response arrived while the local process was stalled', 'late', 0],
])('the liveness check gives up on a frozen peer, %s', async (_when, answer, given) => {
  const clock = lateBy(600);
  let silent = 0;
  const pulse = new LivenessMonitor({
    clock,
    probe: () => new Promise<void>((resolve) => answer === 'late' && clock.after(2_100, resolve)),
    timeoutMs: 2_000,
    quietMs: () => 1_000,
    onUnresponsive: () => {
      silent++;
      pulse.end();
    },
  });
  pulse.begin();
  await clock.advance(6_000);
  expect(silent).toBe(given);
});

it('the liveness check sleeps through a long quiet period, until a new request shortens it', async () => {
  const clock = new VirtualClock();
  const after = vi.spyOn(clock, 'after');
  const probe = vi.fn(async () => {});
  let quietMs = 30_000;
  const monitor = new LivenessMonitor({
    clock,
    probe,
    timeoutMs: 2_000,
    quietMs: () => quietMs,
    onUnresponsive() {},
  });
  monitor.begin();
  await clock.advance(20_000);
  expect(after).toHaveBeenCalledTimes(2);
  monitor.begin();
  quietMs = 1_000;
  await clock.advance(1_000);
  expect(probe).toHaveBeenCalledTimes(1);
});
