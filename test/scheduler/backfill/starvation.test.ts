// @module-tag ci
/**
 * Checks that a large task or a gang starts within a bound set by task deadlines, however many small tasks
 * keep the cluster busy.
 */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { seededRandom } from '../../../lib/random.ts';
import { SchedulerCore } from '../../../scheduler/scheduler-core.ts';
import { nodeOf, type TestTaskOptions, taskOf } from '../core-cluster.ts';

const stepMs = 10_000;
const longestSeconds = 600;
const waitsMs = 60_000;
const epochMs = Date.UTC(2030, 0);

interface World {
  nodes: number;
  seed: number;
  /** How long a task is pending before capacity is held for it. If unset, capacity is never held. */
  movesAfterMs?: number;
}

/**
 * Returns the milliseconds from the arrival of the `large` tasks until the last one starts, or undefined if
 * the simulation ends first.
 */
function waitOf(large: readonly Task[], { nodes, seed, movesAfterMs }: World): number | undefined {
  let nowMs = 0;
  const random = seededRandom(seed);
  const core = new SchedulerCore({
    clock: { monotonicMs: () => nowMs },
    ...(movesAfterMs === undefined ? {} : { movesAfterMs }),
  });
  for (let at = 0; at < nodes; at++) core.set(nodeOf(`n${at}`));
  const tasks = new Map<string, Task>();
  const running = new Map<Task, number>();
  const add = (task: Task): void => {
    tasks.set(task.metadata.name, task);
    core.set(task);
  };
  const arrivalMs = 5 * stepMs;
  const open = new Set(large.map(({ metadata }) => metadata.name));
  for (let number = 0; nowMs < 3 * (longestSeconds * 1000 + waitsMs); nowMs += stepMs) {
    core.setTime(epochMs + nowMs);
    for (const [task, endMs] of running) if (endMs <= nowMs && running.delete(task)) core.remove(task);
    if (nowMs === arrivalMs) for (const task of large) add(task);
    // Submit more than can run, so that small tasks are always pending.
    while (core.queue.size < 3 * nodes) {
      const seconds = 60 * Math.ceil(random.next() * (longestSeconds / 60));
      const created = timestamp(epochMs + nowMs);
      add(taskOf(`s${number++}`, { requests: { cpu: '1' }, activeDeadlineSeconds: seconds, created }));
    }
    for (const { queued, node } of core.decide(1000).placed) {
      const task = tasks.get(queued.task.key.split('/')[1]!)!;
      const { activeDeadlineSeconds = longestSeconds } = task.spec;
      const startTime = timestamp(epochMs + nowMs);
      const bound: Task = {
        ...task,
        spec: { ...task.spec, nodeName: node },
        status: { phase: 'Running', startTime },
      };
      core.set(bound);
      core.bound(queued.task);
      running.set(bound, nowMs + activeDeadlineSeconds * 1000);
      if (open.delete(task.metadata.name) && open.size === 0) return nowMs - arrivalMs;
    }
  }
  return undefined;
}

const created = timestamp(epochMs + 50_000);
const wholeNode: TestTaskOptions = { requests: { cpu: '4' }, created };
const gangOf = (count: number) =>
  Array.from({ length: count }, (_, index) =>
    taskOf(`g${index}`, { ...wholeNode, job: 'gang', gang: { minMember: count }, index }),
  );
/**
 * The longest allowed wait. Tasks that arrived earlier run first, and capacity is then held until the last of
 * them reaches its deadline.
 */
const boundMs = 2 * (longestSeconds * 1000 + waitsMs);

it('a large task starves if no capacity is held for it', () => {
  expect(waitOf([taskOf('large', wholeNode)], { nodes: 4, seed: 1 })).toBeUndefined();
});

it('a task that needs a whole node starts within twice the longest deadline', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 6 }), fc.nat(1000), (nodes, seed) => {
      expect(waitOf([taskOf('large', wholeNode)], { nodes, seed, movesAfterMs: waitsMs })).toBeLessThan(
        boundMs,
      );
    }),
    { numRuns: 25, seed: 3 },
  );
});

it('a gang that needs several nodes starts within twice the longest deadline', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 2, max: 5 }), fc.nat(1000), (nodes, seed) => {
      expect(waitOf(gangOf(nodes - 1), { nodes, seed, movesAfterMs: waitsMs })).toBeLessThan(boundMs);
    }),
    { numRuns: 25, seed: 3 },
  );
});

it('the scheduler learns that the time limit of a running task was extended', () => {
  const core = new SchedulerCore({ clock: { monotonicMs: () => 0 } });
  core.set(nodeOf('n0'));
  const task = taskOf('long', { nodeName: 'n0', activeDeadlineSeconds: 60 });
  core.set(task);
  const metadata = { ...task.metadata, generation: (task.metadata.generation ?? 0) + 1 };
  const extended: Task = { ...task, metadata, spec: { ...task.spec, activeDeadlineSeconds: 900 } };
  core.set(extended);
  expect(core.state.placedTask(metadata.uid!)?.footprint.lastsMs).toBe(900_000);
});
