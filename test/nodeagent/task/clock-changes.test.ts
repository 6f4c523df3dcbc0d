import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../../lib/clock.ts';
import { ClockChanges } from '../../../nodeagent/task/clock-changes.ts';
import { decideTask } from '../../../nodeagent/task/decide-task.ts';
import type { ContainerLife } from '../../../nodeagent/task/task-record.ts';
import { container, record, task } from '../../kit/nodeagent-objects.ts';

const hourMs = 3_600_000;

describe.each([
  ['forward', hourMs],
  ['back', -hourMs],
])('when the clock is set %s by an hour', (_way, jumpMs) => {
  it('a container gets exactly its grace period', async () => {
    const clock = new VirtualClock();
    const told: ContainerLife = {
      state: 'running',
      cid: 'c',
      pid: 1,
      startedAtMs: 0,
      signalledAtMs: clock.now(),
    };
    const stopping = record(task(), { stop: { sinceMs: clock.now(), graceSeconds: 30 } }, { life: told });
    const changes = new ClockChanges(stopping, clock);
    changes.follow();
    clock.jump(jumpMs);
    await clock.advance(29_000);
    changes.follow();
    expect(decideTask(stopping, clock.now()).steps).toEqual([]);
    await clock.advance(1000);
    changes.follow();
    expect(decideTask(stopping, clock.now()).steps).toMatchObject([{ signal: 'KILL' }]);
  });

  it('a sidecar gets exactly its grace period after the last main container exits', async () => {
    const clock = new VirtualClock();
    const nowMs = clock.now();
    const sidecar = { ...container({ name: 'side' }), restartPolicy: 'Always' as const };
    const ending = record(task({ spec: { initContainers: [sidecar] } }));
    const termination = { cid: 'd', exitCode: 0, reason: 'Completed', finishedAtMs: nowMs };
    const lives: ContainerLife[] = [
      { state: 'running', cid: 'c', pid: 1, startedAtMs: 0, signalledAtMs: nowMs },
      { state: 'ended', termination, knownSinceMs: nowMs },
    ];
    for (const [index, life] of lives.entries()) ending.containers[index]!.life = life;
    const changes = new ClockChanges(ending, clock);
    changes.follow();
    clock.jump(jumpMs);
    await clock.advance(29_000);
    changes.follow();
    expect(decideTask(ending, clock.now()).steps).toEqual([]);
    await clock.advance(1000);
    changes.follow();
    expect(decideTask(ending, clock.now()).steps).toMatchObject([{ signal: 'KILL' }]);
  });

  it('a crashed container restarts when its back-off expires', async () => {
    const clock = new VirtualClock();
    const retryAtMs = clock.now() + 20_000;
    const crashed: ContainerLife = { state: 'waiting', reason: 'CrashLoopBackOff', retryAtMs };
    const waiting = record(task(), {}, { life: crashed });
    const changes = new ClockChanges(waiting, clock);
    changes.follow();
    clock.jump(jumpMs);
    await clock.advance(19_000);
    changes.follow();
    expect(decideTask(waiting, clock.now()).steps).toEqual([]);
    await clock.advance(1000);
    expect(decideTask(waiting, clock.now()).steps).toMatchObject([{ do: 'start' }]);
  });
});

it('timestamps far in the future, saved before a reboot with a wrong clock, are clamped to the normal wait', () => {
  const clock = new VirtualClock(0);
  const retryAtMs = Date.UTC(2030, 0, 1);
  const crashed: ContainerLife = { state: 'waiting', reason: 'CrashLoopBackOff', retryAtMs };
  const waiting = record(task(), { stop: { sinceMs: retryAtMs, graceSeconds: 30 } }, { life: crashed });
  new ClockChanges(waiting, clock).follow();
  expect(waiting.containers[0]?.life).toMatchObject({ retryAtMs: 300_000 });
  expect(waiting.stop?.sinceMs).toBe(0);
});
