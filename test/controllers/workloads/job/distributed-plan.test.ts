/** Tests when the members of a distributed job restart, with a controller that is killed after any write. */
import { describe, expect, test } from 'vitest';
import type { Job } from '../../../../api/kinds/resources.ts';
import { newJob, World } from './world.ts';

describe.each([Number.POSITIVE_INFINITY, 0, 1, 2])('with a crash after %d writes of each step', (writes) => {
  function settle(world: World): void {
    world.reconcile({ writes });
    for (let round = 0; round < 4; round++) world.reconcile();
  }

  function run(world: World): void {
    for (const { metadata } of world.live) world.report(metadata.name, 'Running');
    settle(world);
  }

  /** Lets the terminating tasks exit. */
  function finishTermination(world: World): void {
    for (const { metadata } of world.tasks.values())
      if (metadata.deletionTimestamp) world.vanish(metadata.name);
    settle(world);
  }

  function running(spec: Partial<Job['spec']> = {}): World {
    const world = new World(newJob({ type: 'Batch', completions: 3, distributed: {}, ...spec }, 'j'));
    if (spec.queue) world.admit(3);
    settle(world);
    run(world);
    return world;
  }

  function step(world: World, phase: 'Succeeded' | 'Failed' | 'Unknown', ...names: string[]): void {
    for (const name of names) world.report(name, phase);
    settle(world);
  }

  const live = (world: World) => world.live.map(({ metadata }) => metadata.name).sort();
  const summary = ({ job: { status } }: World) => {
    const { restarts, lastRestart } = status.distributed ?? {};
    return [restarts, status.failed, lastRestart?.reason, lastRestart?.member];
  };
  const secondAttempt = ['j-0-1', 'j-1-1', 'j-2-1'];

  test.each([undefined, 'AtMostOnce'] as const)(
    'failures of several members count once, and new members wait for the old ones (runPolicy %s)',
    (runPolicy) => {
      const world = running(runPolicy && { runPolicy });
      world.report('j-2-0', 'Failed');
      world.nowMs += 1000;
      step(world, 'Failed', 'j-0-0');
      expect(live(world)).toEqual([]);
      finishTermination(world);
      expect([...world.tasks.keys()].sort()).toEqual([...secondAttempt, 'j-2-0'].sort());
      expect(summary(world)).toEqual([1, 1, 'Failed', 2]);
    },
  );

  test('the second failure causes a backoff, and the one beyond backoffLimit fails the job', () => {
    const world = running({ backoffLimit: 2 });
    for (const attempt of [0, 1]) {
      step(world, 'Failed', `j-1-${attempt}`);
      finishTermination(world);
      expect(live(world)).toHaveLength(attempt === 0 ? 3 : 0);
      world.nowMs += 10_000;
      settle(world);
      run(world);
    }
    step(world, 'Failed', 'j-0-2');
    expect(world.job.status).toMatchObject({ phase: 'Failed', failed: 3, distributed: { restarts: 2 } });
    expect(JSON.stringify(world.job.status.conditions)).toContain('member 0 (task j-0-2 on node n1) failed');
    expect(live(world)).toEqual([]);
  });

  test('an eviction does not count, although the other members fail because of it', () => {
    const world = running({ backoffLimit: 0 });
    world.delete('j-1-0');
    step(world, 'Failed', 'j-0-0');
    finishTermination(world);
    expect([summary(world), live(world)]).toEqual([[1, 0, 'Evicted', 1], secondAttempt]);
  });

  test('members that exit with code 0 after a checkpoint do not complete the job', () => {
    const world = running({ distributed: { completeWhen: 'Leader' } });
    world.delete('j-2-0');
    step(world, 'Succeeded', 'j-0-0', 'j-1-0', 'j-2-0');
    finishTermination(world);
    expect([...world.tasks.keys()].sort()).toEqual(secondAttempt);
    expect(world.job.status).toMatchObject({ succeeded: 0, completedIndexes: '' });
  });

  test('members that all vanish while no controller runs are restarted', () => {
    const world = running();
    world.tasks = new Map();
    settle(world);
    expect([summary(world), live(world)]).toEqual([[1, 0, 'Evicted', 0], secondAttempt]);
  });

  test('a cache that lacks a member causes no restart', () => {
    const world = running();
    world.reconcile({ view: new Map() });
    expect(summary(world)[0]).toBe(0);
  });

  test('an unreachable member restarts the group only after lostAfterSeconds', () => {
    const world = running();
    step(world, 'Unknown', 'j-1-0');
    expect(summary(world)[0]).toBe(0);
    world.nowMs += 60_000;
    settle(world);
    for (const name of ['j-0-0', 'j-2-0']) world.vanish(name);
    settle(world);
    expect([summary(world), live(world)]).toEqual([[1, 0, 'NodeLost', 1], secondAttempt]);
  });

  test('a failure is taken back if another member turns out to be unreachable', () => {
    const world = running();
    step(world, 'Failed', 'j-0-0');
    world.vanish('j-2-0');
    step(world, 'Unknown', 'j-1-0');
    expect([summary(world), live(world)]).toEqual([[1, 0, 'NodeLost', 1], []]);
    world.nowMs += 60_000;
    settle(world);
    expect(live(world)).toEqual(secondAttempt);
  });

  test('a job that its queue preempts holds its share until all members are gone', () => {
    const world = running({ queue: 'q' });
    world.admit(0);
    settle(world);
    expect(world.job.status.admission).toMatchObject({ tasks: 0, held: 3 });
    finishTermination(world);
    expect(world.job.status).toMatchObject({ phase: 'Queued', admission: { held: 0 } });
    world.admit(3);
    settle(world);
    expect([summary(world), live(world)]).toEqual([[1, 0, 'Preempted', undefined], secondAttempt]);
  });

  test('a resumed job restarts once', () => {
    const world = running();
    for (const suspend of [true, false]) {
      world.apply((spec) => ({ ...spec, suspend }));
      settle(world);
      finishTermination(world);
    }
    expect([summary(world), live(world)]).toEqual([[1, 0, 'Suspended', undefined], secondAttempt]);
  });

  test('the job completes when all members have succeeded, even if a finished task was deleted', () => {
    const world = running();
    step(world, 'Succeeded', 'j-0-0');
    world.delete('j-0-0');
    settle(world);
    expect(world.job.status.phase).toBe('Running');
    step(world, 'Succeeded', 'j-1-0', 'j-2-0');
    expect(world.job.status).toMatchObject({ phase: 'Complete', succeeded: 3, distributed: { restarts: 0 } });
  });

  test("with completeWhen Leader, the leader's success terminates the workers", () => {
    const world = running({ distributed: { completeWhen: 'Leader' } });
    step(world, 'Succeeded', 'j-0-0');
    expect([world.job.status.phase, live(world)]).toEqual(['Complete', []]);
  });

  test.each([
    ['FailJob', 'Failed', 1],
    ['Ignore', 'Pending', 0],
  ] as const)('a podFailurePolicy rule with %s applies to the group', (action, phase, failed) => {
    const rules = [{ action, onPodConditions: [{ type: 'Ready', status: 'False' as const }] }];
    const world = running({ podFailurePolicy: { rules } });
    step(world, 'Failed', 'j-1-0');
    finishTermination(world);
    expect(world.job.status).toMatchObject({ phase, failed });
  });

  test('the deadline fails the job', () => {
    const world = running({ activeDeadlineSeconds: 5 });
    world.nowMs += 5000;
    settle(world);
    expect([world.job.status.phase, live(world)]).toEqual(['Failed', []]);
  });
});
