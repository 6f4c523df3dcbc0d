// @module-tag ci
/**
 * Checks that no task stays pending needlessly: after any sequence of events, a freshly started scheduler
 * finds nothing to do.
 */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { SchedulerCore } from '../../scheduler/scheduler-core.ts';
import { nodeOf, type TestTaskOptions, taskOf } from './core-cluster.ts';

const anyTask: fc.Arbitrary<TestTaskOptions> = fc.record({
  requests: fc.constantFrom('500m', '1', '2', '3').map((cpu) => ({ cpu })),
  priority: fc.constantFrom(0, 50, 100_000, 200_000, 250_000),
  ports: fc.constantFrom([], [], [{ containerPort: 80 }]),
});
const anyStep = fc.oneof(
  { weight: 4, arbitrary: fc.record({ add: anyTask, members: fc.constantFrom(1, 1, 1, 2, 3) }) },
  { weight: 3, arbitrary: fc.record({ decide: fc.constantFrom(1, 5, 500), fails: fc.boolean() }) },
  { weight: 2, arbitrary: fc.record({ end: fc.nat(20) }) },
  {
    weight: 1,
    arbitrary: fc.record({ node: fc.nat(2), cpu: fc.constantFrom('2', '4'), cordoned: fc.boolean() }),
  },
);
type Step = typeof anyStep extends fc.Arbitrary<infer One> ? One : never;

/** A simulated cluster in which victims terminate with a delay, and binds and evictions may fail. */
class Cluster {
  readonly nodes = new Map<string, ReturnType<typeof nodeOf>>();
  readonly tasks = new Map<string, Task>();
  readonly #ending = new Set<string>();
  #nowMs = 0;
  readonly #core = new SchedulerCore({ clock: { monotonicMs: () => this.#nowMs } });
  #made = 0;

  take(step: Step): void {
    if ('add' in step) this.#add(step.add, step.members);
    else if ('decide' in step) this.#decide(step.decide, step.fails);
    else if ('end' in step) this.#end([...this.tasks.keys()][step.end]);
    else this.setNode(step.node, step.cpu, step.cordoned);
  }

  setNode(at: number, cpu: string, cordoned = false): void {
    const node = nodeOf(`n${at}`, { allocatable: { cpu, pods: '20' }, cordoned });
    this.nodes.set(node.metadata.name, node);
    this.#core.set(node);
  }

  #add(words: TestTaskOptions, members: number): void {
    const gang = members > 1 ? { job: `j${this.#made}`, gang: { minMember: members } } : {};
    for (let at = 0; at < members; at++) this.#set(taskOf(`t${this.#made++}`, { ...words, ...gang }));
  }

  #set(task: Task): void {
    this.tasks.set(task.metadata.uid ?? '', task);
    this.#core.set(task);
  }

  #end(uid = ''): void {
    const task = this.tasks.get(uid);
    if (!this.tasks.delete(uid) || !task) return;
    this.#ending.delete(uid);
    this.#core.remove(task);
  }

  #decide(max: number, fails: boolean): void {
    this.#nowMs += 1000;
    const { placed, displacements } = this.#core.decide(max);
    for (const { queued, node } of placed) {
      const task = this.tasks.get(queued.task.uid)!;
      if (fails) this.#core.bindFailed(queued.task, false);
      else this.#set({ ...task, spec: { ...task.spec, nodeName: node } });
    }
    for (const { queued, preemption, gang } of displacements) {
      const victims = preemption.victims.filter(({ isReservation }) => !isReservation).map(({ uid }) => uid);
      if (fails && (gang !== undefined || victims.length > 0))
        this.#core.evictionFailed(queued.task, victims);
      else for (const uid of victims) this.#ending.add(uid);
    }
  }

  /**
   * Runs the scheduler for less than five minutes, so that the periodic retry of all parked tasks cannot hide
   * a missed event.
   */
  settle(): void {
    for (let round = 0; round < 100; round++) {
      this.#decide(500, false);
      if (round % 5 === 4) for (const uid of this.#ending) this.#end(uid);
    }
  }
}

it('after any sequence of events, a new scheduler finds nothing to place or preempt', async () => {
  await fc.assert(
    fc.property(fc.array(anyStep, { minLength: 10, maxLength: 40 }), (steps) => {
      const cluster = new Cluster();
      for (const at of [0, 1, 2]) cluster.setNode(at, '4');
      for (const step of steps) cluster.take(step);
      cluster.settle();
      const anew = new SchedulerCore({ clock: { monotonicMs: () => 0 } });
      for (const object of [...cluster.nodes.values(), ...cluster.tasks.values()]) anew.set(object);
      expect(anew.decide(500)).toMatchObject({ placed: [], displacements: [] });
    }),
    { numRuns: 200 },
  );
});
