import { beforeEach, describe, expect, it } from 'vitest';
import { apiServerHangLimits, defaultHangLimits, ProgressMonitor } from '../../lib/progress-monitor.ts';

const work = { id: 'workflow' };
let monitor: ProgressMonitor;
let nowMs: number;
let cpuMs: number;
let beats: number;

beforeEach(() => {
  monitor = new ProgressMonitor('/nowhere/heartbeat', defaultHangLimits);
  [nowMs, cpuMs, beats] = [0, 0, 1];
});

interface Step {
  state: string;
  cpuMs: number;
  ms?: number;
  isBeating?: boolean;
}

/** Shows the monitor the same step repeatedly. Returns the seconds until it reports a hang, if it does. */
function secondsUntilHung(step: Step, times = 1000): number | undefined {
  const startMs = nowMs;
  for (let count = 0; count < times; count++) {
    const mainThread = { state: step.state, cpuTicks: cpuMs / 10 };
    if (monitor.check({ heartbeat: { pid: 1, beats }, mainThread }, nowMs)) return (nowMs - startMs) / 1000;
    nowMs += step.ms ?? 5000;
    cpuMs += step.cpuMs;
    if (step.isBeating) beats++;
  }
  return undefined;
}

const spinning = { state: 'R', cpuMs: 5000 };

describe('a process hangs', () => {
  it('after 20 s of CPU time without a heartbeat, however long that takes', () => {
    expect(secondsUntilHung(spinning)).toBe(20);
    monitor.exited({ pid: 1, beats, work }, 'SIGKILL', nowMs);
    expect(secondsUntilHung({ state: 'R', cpuMs: 100 })).toBe(1000);
  });

  it('after a minute asleep without a heartbeat', () => {
    expect(secondsUntilHung({ state: 'S', cpuMs: 0 })).toBe(60);
  });

  it('after 15 s if it is an API server, unless it only waits for the CPU', () => {
    monitor = new ProgressMonitor('/nowhere/heartbeat', apiServerHangLimits);
    expect(secondsUntilHung({ state: 'R', cpuMs: 0 })).toBeUndefined();
    expect(secondsUntilHung(spinning)).toBe(15);
  });

  it('after 15 s if it is an API server that SIGSTOP has suspended', () => {
    monitor = new ProgressMonitor('/nowhere/heartbeat', apiServerHangLimits);
    expect(secondsUntilHung({ state: 'T', cpuMs: 0 })).toBe(15);
  });

  it('later each time if restarts find no culprit', () => {
    const seconds = [1, 2, 3, 4].map(() => {
      const result = secondsUntilHung(spinning);
      monitor.exited({ pid: 1, beats }, 'SIGKILL', nowMs);
      return result;
    });
    expect(seconds).toEqual([20, 20, 40, 80]);
  });
});

describe('a process does not hang', () => {
  it.each([
    ['is busy but has a heartbeat', { ...spinning, isBeating: true }],
    ['gets no CPU time', { state: 'R', cpuMs: 0 }],
    ['waits for its disk', { state: 'D', cpuMs: 0 }],
    ['is stopped in a debugger', { state: 't', cpuMs: 0 }],
  ])('if it %s', (_, step) => {
    expect(secondsUntilHung(step)).toBeUndefined();
  });

  it.each(['R', 'S'])('if its machine was paused for an hour in the state %s', (state) => {
    expect(secondsUntilHung({ state, cpuMs: 3600_000, ms: 3600_000 }, 2)).toBeUndefined();
  });

  it('if it has no heartbeat at all', () => {
    for (const ms of [0, 1e6, 2e6])
      expect(monitor.check({ heartbeat: undefined, mainThread: undefined }, ms)).toBe(false);
  });
});

describe('the work in progress', () => {
  it('is not blamed when somebody kills a healthy process', () => {
    const last = { pid: 1, beats, work };
    expect(monitor.exited(last, 'SIGKILL', nowMs)).toBeUndefined();
    expect(monitor.exited(last, 'SIGKILL', nowMs)).toEqual({ cause: 'unknown' });
    expect(monitor.exited(last, undefined, nowMs)).toBeUndefined();
  });

  it('is blamed when the kernel kills the process during its long computation', () => {
    secondsUntilHung(spinning, 2);
    expect(monitor.exited({ pid: 1, beats, work }, 'SIGKILL', nowMs)).toEqual({
      cause: 'abort',
      culprit: work,
    });
  });

  it('is blamed for an uncaught error only the second time', () => {
    const crash = (id: string) =>
      monitor.exited({ pid: 1, beats, work: { id }, hasCrashed: true }, undefined, nowMs);
    expect(['a', 'b', 'a'].map((id) => crash(id)?.culprit?.id)).toEqual([undefined, undefined, 'a']);
  });
});
