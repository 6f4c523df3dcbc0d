/** However busy the cell is kept by small tasks, a large one and a gang start within a bound: that of the tasks' deadlines. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { seededRandom } from '../../lib/random.ts';
import { SchedulerCore } from '../../scheduler/scheduler-core.ts';
import { nodeOf, type TaskWords, taskOf } from './cell.ts';

const stepMs = 10_000;
const longestSeconds = 600;
const waitsMs = 60_000;
const epochMs = Date.UTC(2030, 0);

interface World {
  nodes: number;
  seed: number;
  /** Absent: nobody keeps room for who waits. */
  movesAfterMs?: number;
}

/** Milliseconds from the arrival of `large` to the start of the last of them; undefined: not within three bounds. */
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
    // More than can run: something small always waits.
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
const wholeNode: TaskWords = { requests: { cpu: '4' }, created };
const gangOf = (count: number) =>
  Array.from({ length: count }, (_, index) =>
    taskOf(`g${index}`, { ...wholeNode, job: 'gang', gang: { minMember: count }, index }),
  );
/** Those that were there before it have their turn first; then room is kept until the last of them must have ended. */
const boundMs = 2 * (longestSeconds * 1000 + waitsMs);

it('starves without room that is kept', () => {
  expect(waitOf([taskOf('large', wholeNode)], { nodes: 4, seed: 1 })).toBeUndefined();
});

it('starts a task that needs a whole node within twice the longest deadline', () => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 6 }), fc.nat(1000), (nodes, seed) => {
      expect(waitOf([taskOf('large', wholeNode)], { nodes, seed, movesAfterMs: waitsMs })).toBeLessThan(
        boundMs,
      );
    }),
    { numRuns: 25, seed: 3 },
  );
});

it('starts a gang that needs several within the same', () => {
  fc.assert(
    fc.property(fc.integer({ min: 2, max: 5 }), fc.nat(1000), (nodes, seed) => {
      expect(waitOf(gangOf(nodes - 1), { nodes, seed, movesAfterMs: waitsMs })).toBeLessThan(boundMs);
    }),
    { numRuns: 25, seed: 3 },
  );
});
