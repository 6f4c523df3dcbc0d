import { expect, test } from 'vitest';
import type { Task } from '../../../../api/kinds/resources.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import { findProblems } from '../../../../operations/why/problems.ts';
import { newJob, templateOf, World } from './world.ts';

/** Lets all tasks start and stop, and returns the problems that the status showed meanwhile. */
function settle(world: World): string[] {
  const seen = new Set<string>();
  const reconcile = (): void => {
    world.reconcile();
    const { problem } = world.job.status;
    if (problem) seen.add(`${problem.state} ${problem.reason}`);
  };
  for (let round = 0; round < 10; round++) {
    reconcile();
    reconcile();
    for (const [name, { metadata }] of world.tasks) {
      if (metadata.deletionTimestamp) world.vanish(name);
      else world.report(name, 'Running');
      reconcile();
    }
  }
  return [...seen];
}

test.each([1, 3])('starting, updating, scaling and suspending %i tasks is no problem', (replicas) => {
  const world = new World(newJob({ type: 'Service', replicas }));
  for (const change of [
    {},
    { template: templateOf('v2') },
    { replicas: 5 },
    { replicas: 0 },
    { replicas },
    { suspend: true },
    { suspend: false },
  ]) {
    world.apply((spec) => ({ ...spec, ...change }));
    expect(settle(world)).toEqual([]);
    expect(world.job.status.outages).toBeUndefined();
  }
});

test('a service that loses one of its tasks is degraded until the replacement is ready', () => {
  const world = new World(newJob({ type: 'Service', replicas: 3 }));
  settle(world);
  world.delete('web-1-0');
  expect(settle(world)).toEqual(['Degraded TaskDeleted']);
  expect(world.job.status.problem).toBeUndefined();
});

test('a new template ends a series of outages', () => {
  const world = new World(newJob({ type: 'Service' }));
  settle(world);
  for (let outage = 0; outage < 3; outage++) {
    world.delete(world.live[0]!.metadata.name);
    settle(world);
  }
  expect(world.job.status.problem).toMatchObject({ state: 'Degraded', reason: 'RepeatedOutages' });
  expect(world.decide().requeueAfterMs).toBe(300_000);
  world.apply((spec) => ({ ...spec, template: templateOf('v2') }));
  expect(settle(world)).toEqual([]);
});

test('a series of outages ends five minutes after a clock that was ahead is corrected', () => {
  const world = new World(newJob({ type: 'Service' }));
  settle(world);
  world.nowMs += 3_600_000;
  for (let outage = 0; outage < 3; outage++) {
    world.delete(world.live[0]!.metadata.name);
    settle(world);
  }
  world.nowMs -= 3_600_000;
  expect(settle(world)).toEqual(['Degraded RepeatedOutages']);
  expect(world.decide().requeueAfterMs).toBe(300_000);
  world.nowMs += 300_000;
  expect(settle(world)).toEqual([]);
  expect(world.job.status.outages).toBeUndefined();
});

test('a partly admitted service recovers, and one that its queue preempts is unavailable', () => {
  const world = new World(newJob({ type: 'Service', replicas: 3, queue: 'team' }));
  world.admit(2);
  expect(settle(world)).toEqual([]);
  world.delete('web-1-0');
  expect(settle(world)).toEqual(['Degraded TaskDeleted']);
  expect(world.job.status.problem).toBeUndefined();
  world.admit(0);
  expect(settle(world)).toEqual(['Unavailable Preempted']);
});

test('a crash loop keeps its start time while the task goes up and down', () => {
  const world = new World(newJob({ type: 'Service' }));
  settle(world);
  const since = timestamp(world.nowMs);
  for (const ready of [false, true, false, true]) {
    world.report('web-0-0', 'Running', { ready });
    const task = world.live[0]!;
    const state = ready
      ? { running: { startedAt: timestamp(world.nowMs) } }
      : { waiting: { reason: 'CrashLoopBackOff' } };
    const container = {
      name: 'main',
      ready,
      restartCount: 2,
      state,
      lastState: { terminated: { exitCode: 1 } },
    };
    world.put({ ...task, status: { ...task.status, containerStatuses: [container] } } as Task);
    world.reconcile();
    expect(world.job.status.problem).toMatchObject({ state: ready ? 'Degraded' : 'Unavailable', since });
    world.nowMs += 10_000;
  }
});

test.each(['Service', 'Batch'] as const)('a %s job has a problem until its queue exists', (type) => {
  const world = new World(newJob({ type, queue: 'team' }));
  expect(settle(world)).toEqual([]);
  world.nowMs += world.decide().requeueAfterMs!;
  expect(settle(world)).toEqual(['Unavailable NotQueued']);
  expect(findProblems([world.job], world.nowMs)).toMatchObject([{ causeReason: 'QueueNotFound' }]);
  world.admit(0);
  expect(settle(world)).toEqual([]);
});

test('a service that went down names the queue that holds back its new task', () => {
  const world = new World(newJob({ type: 'Service' }));
  settle(world);
  world.vanish('web-0-0');
  world.apply((spec) => ({ ...spec, queue: 'team' }));
  const problem = {
    state: 'Unavailable',
    reason: 'NodeLost',
    message: '',
    since: timestamp(world.nowMs),
  } as const;
  world.job = { ...world.job, status: { ...world.job.status, readyReplicas: 0, problem } };
  world.admit(0);
  expect(settle(world)).toEqual(['Unavailable WaitingInQueue']);
  world.admit(1);
  settle(world);
  expect(world.job.status.problem).toBeUndefined();
});
