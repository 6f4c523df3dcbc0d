// @module-tag ci
/**
 * Property tests for the job controller over random histories. Nodes report arbitrary states, the spec
 * changes at any time, and the controller reads stale caches and crashes between any two writes (the fault
 * modes of Sieve).
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Job, Node, Task } from '../../../../api/kinds/resources.ts';
import { disconnectedCondition, isServing, isTerminal } from '../../../../api/kinds/tasks/task-phase.ts';
import { conditionOf, isConditionTrue } from '../../../../api/meta/conditions.ts';
import { targetNodeOf } from '../../../../controllers/workloads/job/node-fit.ts';
import { updateLimits } from '../../../../controllers/workloads/job/plan-service.ts';
import { sampledTests } from '../../../kit/sampled-test.ts';
import { nodeOf } from './transcript.ts';
import { newJob, type Snapshot, templateOf, World } from './world.ts';

const sampled = sampledTests({ tags: ['release'] });

type Step =
  | { type: 'report'; pick: number; phase: 'Running' | 'Failed' | 'Succeeded' | 'Unknown'; ready: boolean }
  | { type: 'end' | 'delete' | 'leave'; pick: number }
  | { type: 'reconcile'; staleness: number; writes: number }
  | { type: 'time'; seconds: number }
  | { type: 'scale'; replicas: number }
  | { type: 'template'; version: number }
  /**
   * Each entry is one node's state: 0 is deleted, 1 is unreachable, 2 is tainted, and anything else is
   * healthy.
   */
  | { type: 'nodes'; states: number[] };

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      type: fc.constant('report' as const),
      pick: fc.nat(100),
      phase: fc.constantFrom('Running', 'Running', 'Running', 'Failed', 'Succeeded', 'Unknown'),
      ready: fc.boolean(),
    }),
  },
  { weight: 1, arbitrary: fc.record({ type: fc.constantFrom('end', 'delete'), pick: fc.nat(100) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('leave' as const), pick: fc.nat(100) }) },
  {
    weight: 8,
    arbitrary: fc.record({
      type: fc.constant('reconcile' as const),
      staleness: fc.nat(6),
      writes: fc.oneof(fc.constant(1000), fc.nat(5)),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ type: fc.constant('time' as const), seconds: fc.integer({ min: -30, max: 120 }) }),
  },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('scale' as const), replicas: fc.nat(6) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('template' as const), version: fc.nat(3) }) },
) as fc.Arbitrary<Step>;

const steps = fc.array(step, { maxLength: 80 });

const update = fc.record({
  maxUnavailable: fc.constantFrom<number | string>(0, 1, 2, '25%', '50%'),
  maxSurge: fc.constantFrom<number | string>(0, 1, 2, '50%'),
  minReadySeconds: fc.constantFrom(0, 0, 30),
});

/** Replays a history. For every reconcile, `check` gets the state before and after it. */
function play(world: World, history: readonly Step[], check: (before: World, world: World) => void): void {
  const views: Snapshot[] = [world.tasks];
  for (const step of history) {
    const before = Object.assign(Object.create(World.prototype), { ...world }) as World;
    takeStep(world, step, views);
    if (step.type === 'reconcile') check(before, world);
    if (views.at(-1) !== world.tasks) views.push(world.tasks);
  }
}

function takeStep(world: World, step: Step, views: readonly Snapshot[]): void {
  const names = [...world.tasks.keys()];
  const name = 'pick' in step ? names[step.pick % Math.max(1, names.length)] : undefined;
  if (step.type === 'time') world.nowMs += step.seconds * 1000;
  else if (step.type === 'scale') scale(world, step.replicas);
  else if (step.type === 'template') retemplate(world, step.version);
  else if (step.type === 'nodes') world.nodes = nodesOf(step.states);
  else if (step.type === 'reconcile') {
    world.reconcile({ view: views.at(-1 - step.staleness) ?? world.tasks, writes: step.writes });
  } else if (name !== undefined) {
    if (step.type === 'report') world.report(name, step.phase, { ready: step.ready });
    else if (step.type === 'delete') world.delete(name);
    else if (step.type === 'leave') world.leave(name);
    else if (world.tasks.get(name)?.metadata.deletionTimestamp) world.vanish(name);
  }
}

function nodesOf(states: readonly number[]): Node[] {
  const words = states.map((state, at) => `n${at}${['', '=silent', '=tainted'][state] ?? ''}`);
  return words.filter((_word, at) => states[at] !== 0).map(nodeOf);
}

function scale(world: World, replicas: number): void {
  if (world.job.spec.type === 'PerNode') return;
  world.apply((spec) =>
    spec.type === 'Service' ? { ...spec, replicas } : { ...spec, parallelism: replicas + 1 },
  );
}

function retemplate(world: World, version: number): void {
  if (world.job.spec.type !== 'Batch')
    world.apply((spec) => ({ ...spec, template: templateOf(`v${version}`) }));
}

/** Stops injecting faults, and runs the nodes and the controller until nothing is left to do. */
function heal(world: World): void {
  for (let turn = 0; turn < 200; turn++) {
    for (const { metadata, status } of world.tasks.values()) {
      if (metadata.deletionTimestamp) world.vanish(metadata.name);
      else if (!isTerminal(status.phase)) finishWork(world, metadata.name);
    }
    const actions = world.reconcile();
    const { requeueAfterMs } = world.decide();
    if (actions.length > 0) continue;
    if (requeueAfterMs === undefined) return;
    world.nowMs += requeueAfterMs;
  }
  throw new Error('the controller never comes to rest');
}

function finishWork(world: World, name: string): void {
  const isService = world.job.spec.type !== 'Batch';
  if (isService && world.tasks.get(name)?.status.phase !== 'Running') world.report(name, 'Running');
  else if (isService) world.report(name, 'Running', { ready: true });
  else world.report(name, 'Succeeded');
}

function perIndex(world: World): Map<number, number> {
  const counts = new Map<number, number>();
  for (const { spec } of world.live) counts.set(spec.index ?? -1, (counts.get(spec.index ?? -1) ?? 0) + 1);
  return counts;
}

/**
 * Counts the indexes that have an available task, and those that have a task that is presumed to be serving.
 */
function indexesToSpare(world: World): { available: number; serving: number } {
  const { replicas = 1, update: limits, disconnect } = world.job.spec;
  const isOlder = ({ status }: Task, type: string, seconds: number): boolean =>
    Date.parse(conditionOf(status.conditions, type)?.lastTransitionTime ?? '') + seconds * 1000 <=
    world.nowMs;
  const isReady = ({ status }: Task): boolean =>
    status.phase === 'Running' && isConditionTrue(status.conditions, 'Ready');
  const isAvailable = (task: Task): boolean =>
    isReady(task) && (limits.minReadySeconds === 0 || isOlder(task, 'Ready', limits.minReadySeconds));
  const isSilent = (task: Task): boolean =>
    task.status.phase === 'Unknown' && !isOlder(task, disconnectedCondition, disconnect.lostAfterSeconds);
  const count = (isWanted: (task: Task) => boolean): number =>
    new Set(
      world.live.filter(isWanted).flatMap(({ spec: { index = -1 } }) => (index < replicas ? index : [])),
    ).size;
  return { available: count(isAvailable), serving: count((task) => isReady(task) || isSilent(task)) };
}

function service(limits: Job['spec']['update']): World {
  return new World(newJob({ type: 'Service', replicas: 4, update: limits }));
}

function batch(): World {
  return new World(newJob({ type: 'Batch', completions: 4, parallelism: 2, backoffLimit: 1_000_000 }));
}

sampled(
  'a service converges to one live task of the current template per index after any history',
  300,
  async (numRuns) => {
    await fc.assert(
      fc.property(steps, update, (history, limits) => {
        const world = service(limits);
        play(world, history, () => {});
        heal(world);
        const { replicas = 1 } = world.job.spec;
        const indexes = world.live.map(({ spec }) => spec.index ?? -1).sort((left, right) => left - right);
        expect(indexes).toEqual([...Array(replicas).keys()]);
        expect(world.tasks.size).toBe(replicas);
        expect(world.job.status.updatedReplicas).toBe(replicas);
        expect(world.job.status.readyReplicas).toBe(replicas);
      }),
      { numRuns },
    );
  },
);

sampled('a move never deletes the last serving task of an index', 300, async (numRuns) => {
  await fc.assert(
    fc.property(steps, update, (history, limits) => {
      const world = service(limits);
      let written = 0;
      play(world, history, (before, { journal }) => {
        for (const entry of journal.slice(written)) {
          const moved = before.tasks.get(/^delete (\S+) \(Moved\)$/.exec(entry)?.[1] ?? '');
          if (!moved || !isServing(moved)) continue;
          const serving = before.live.filter(
            (task) => task.spec.index === moved.spec.index && isServing(task),
          );
          expect(serving.length).toBeGreaterThan(1);
        }
        written = journal.length;
      });
    }),
    { numRuns },
  );
});

sampled('a PerNode job converges to one live task on every node after any history', 300, async (numRuns) => {
  const states = fc.array(fc.nat(9), { minLength: 5, maxLength: 5 });
  const change = fc.record({ type: fc.constant('nodes' as const), states });
  const anySteps = fc.array(fc.oneof({ weight: 4, arbitrary: step }, { weight: 1, arbitrary: change }), {
    maxLength: 80,
  });
  await fc.assert(
    fc.property(anySteps, update, (history, limits) => {
      const world = new World(newJob({ type: 'PerNode', update: limits }));
      world.nodes = nodesOf([3, 3, 3, 3, 3]);
      play(world, history, () => {});
      world.nodes = nodesOf([3, 0, 3, 3, 3]);
      heal(world);
      expect(world.live.map(targetNodeOf).sort()).toEqual(['n0', 'n2', 'n3', 'n4']);
      expect(world.tasks.size).toBe(4);
      expect(world.job.status).toMatchObject({ nodes: 4, updatedReplicas: 4, readyReplicas: 4 });
    }),
    { numRuns },
  );
});

sampled('a canary rollout changes only the canaries until it is promoted', 300, async (numRuns) => {
  const held = steps.map((history) => history.filter(({ type }) => type !== 'template'));
  await fc.assert(
    fc.property(held, update, fc.integer({ min: 1, max: 3 }), (history, limits, canary) => {
      const world = service({ ...limits, canary });
      heal(world);
      retemplate(world, 9);
      const isKept = ({ metadata, spec }: Task): boolean =>
        (spec.index ?? -1) < canary || metadata.labels?.['version'] === 'v1';
      play(world, history, () => expect([...world.tasks.values()].every(isKept)).toBe(true));
      heal(world);
      const { replicas = 1, template } = world.job.spec;
      expect(world.job.status).toMatchObject({
        readyReplicas: replicas,
        updatedReplicas: Math.min(canary, replicas),
      });
      expect(template.metadata.labels).toEqual({ version: 'v9' });
      world.promote();
      heal(world);
      expect(world.job.status).toMatchObject({ readyReplicas: replicas, updatedReplicas: replicas });
    }),
    { numRuns },
  );
});

sampled('a batch job runs every index to success exactly once after any history', 300, async (numRuns) => {
  await fc.assert(
    fc.property(steps, (history) => {
      const world = batch();
      play(world, history, () => {});
      heal(world);
      expect(world.job.status.phase).toBe('Complete');
      expect(world.job.status.completedIndexes).toBe('0-3');
      expect(world.live).toEqual([]);
    }),
    { numRuns },
  );
});

sampled(
  'an AtMostOnce job never creates a task while another of its index may be running, and never reuses an attempt number',
  300,
  async (numRuns) => {
    await fc.assert(
      fc.property(steps, (history) => {
        const world = new World(newJob({ type: 'Service', replicas: 4, runPolicy: 'AtMostOnce' }));
        const attempts = new Map<number, number>();
        play(world, history, (before, { tasks }) => {
          for (const { metadata, spec } of tasks.values()) {
            if (before.tasks.get(metadata.name)?.metadata.uid === metadata.uid) continue;
            const { index = -1, attempt = -1 } = spec;
            expect(attempt).toBeGreaterThan(attempts.get(index) ?? -1);
            attempts.set(index, attempt);
            const others = [...before.tasks.values()].filter(
              (other) =>
                other.spec.index === index &&
                !isTerminal(other.status.phase) &&
                !(other.status.phase === 'Unknown' && other.metadata.deletionTimestamp),
            );
            expect(others).toEqual([]);
          }
        });
      }),
      { numRuns },
    );
  },
);

test('a reconcile adds a second live task to an index only to surge', async () => {
  await fc.assert(
    fc.property(steps, update, (history, limits) => {
      const world = service(limits);
      play(world, history, (before, after) => {
        const { maxSurge } = updateLimits(after.job, after.job.spec.replicas ?? 1);
        const counts = [...perIndex(after)];
        const was = perIndex(before);
        const added = counts.filter(([index, count]) => count > Math.max(1, was.get(index) ?? 0));
        expect(added.length).toBeLessThanOrEqual(maxSurge);
        for (const [, count] of added) expect(count).toBe(2);
      });
    }),
    { numRuns: 300 },
  );
  await fc.assert(
    fc.property(steps, (history) => {
      play(batch(), history, (_before, after) => {
        for (const [, count] of perIndex(after)) expect(count).toBe(1);
      });
    }),
    { numRuns: 200 },
  );
});

sampled("a reconcile never raises a batch job's live tasks above its parallelism", 200, async (numRuns) => {
  await fc.assert(
    fc.property(steps, (history) => {
      play(batch(), history, (before, after) => {
        const allowed = Math.max(after.job.spec.parallelism ?? 0, before.live.length);
        expect(after.live.length).toBeLessThanOrEqual(allowed);
      });
    }),
    { numRuns },
  );
});

sampled(
  'a queued job never has more tasks than its queue accounts for, however its admission changes',
  500,
  async (numRuns) => {
    const turn = fc.record({ step, admitted: fc.option(fc.nat(6)) });
    await fc.assert(
      fc.property(fc.array(turn, { maxLength: 80 }), update, fc.boolean(), (history, limits, isService) => {
        const world = isService ? service(limits) : batch();
        world.apply((spec) => ({ ...spec, queue: 'q' }));
        const views: Snapshot[] = [world.tasks];
        for (const { step: next, admitted } of history) {
          if (admitted !== null) world.admit(admitted);
          takeStep(world, next, views);
          if (views.at(-1) !== world.tasks) views.push(world.tasks);
          const unended = [...world.tasks.values()].filter(
            ({ status }) => !isTerminal(status.phase) && status.phase !== 'Unknown',
          );
          expect(unended.length).toBeLessThanOrEqual(world.job.status.admission?.held ?? 0);
        }
      }),
      { numRuns },
    );
  },
);

function expectAvailable(before: World, after: World): void {
  const { replicas = 1 } = after.job.spec;
  const floor = replicas - updateLimits(after.job, replicas).maxUnavailable;
  const [was, is] = [indexesToSpare(before), indexesToSpare(after)];
  expect(is.available).toBeGreaterThanOrEqual(Math.min(was.available, floor));
  expect(is.serving).toBeGreaterThanOrEqual(Math.min(was.serving, floor));
}

sampled('no reconcile reduces availability below what maxUnavailable allows', 500, async (numRuns) => {
  await fc.assert(
    fc.property(steps, update, (history, limits) => play(service(limits), history, expectAvailable)),
    { numRuns },
  );
});

sampled(
  'no reconcile violates maxUnavailable in a queue that admits all replicas but only sometimes a surge',
  500,
  async (numRuns) => {
    const turn = fc.record({ step, more: fc.nat(2) });
    await fc.assert(
      fc.property(fc.array(turn, { maxLength: 80 }), update, (history, limits) => {
        const world = service(limits);
        world.apply((spec) => ({ ...spec, queue: 'q' }));
        for (const { step: next, more } of history) {
          world.admit((world.job.spec.replicas ?? 1) + more);
          play(world, [next], expectAvailable);
        }
      }),
      { numRuns },
    );
  },
);

sampled('reconciling an unchanged state writes nothing', 300, async (numRuns) => {
  await fc.assert(
    fc.property(steps, update, fc.boolean(), (history, limits, isService) => {
      const world = isService ? service(limits) : batch();
      play(world, history, () => {});
      for (let turn = 0; turn < 10 && world.reconcile().length > 0; turn++);
      world.reconcile();
      const { job, journal } = world;
      const writes = journal.length;
      world.reconcile();
      expect(journal.length).toBe(writes);
      expect(world.job.status).toEqual(job.status);
    }),
    { numRuns },
  );
});

sampled(
  "a new task's attempt number is one above the highest existing attempt of its index",
  200,
  async (numRuns) => {
    await fc.assert(
      fc.property(steps, update, (history, limits) => {
        const world = service(limits);
        play(world, history, (before, after) => {
          const made = [...after.tasks.values()].filter(({ metadata }) => !before.tasks.has(metadata.name));
          for (const { spec } of made) {
            const earlier = [...before.tasks.values()].filter((task) => task.spec.index === spec.index);
            const highest = Math.max(-1, ...earlier.map((task) => task.spec.attempt ?? 0));
            expect(spec.attempt).toBe(highest + 1);
          }
        });
      }),
      { numRuns },
    );
  },
);
