// @module-tag ci
/**
 * Property test for a node pool with an unreliable provider and a controller that crashes between any two
 * steps. A node with tasks is never deprovisioned, the pool never exceeds its maximum size, and it reaches
 * its desired size once the faults stop.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { newPool, PoolWorld, taskOn } from './world.ts';

type Step =
  | { type: 'want'; wanted: number; leave: number }
  | { type: 'provider'; does: 'works' | 'fails' | 'failsLate' | 'namesOne' }
  | { type: 'join'; pick: number; as: 'itself' | 'labelled' | 'nameless' }
  | { type: 'task'; pick: number }
  | { type: 'lose' | 'delete'; pick: number }
  | { type: 'turn'; steps: number }
  | { type: 'time'; minutes: number };

const nat = fc.nat(20);
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ type: fc.constant('want' as const), wanted: fc.nat(7), leave: nat }),
  fc.record({
    type: fc.constant('provider' as const),
    does: fc.constantFrom('works', 'works', 'fails', 'failsLate', 'namesOne'),
  }),
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constant('join' as const),
      pick: nat,
      as: fc.constantFrom('itself', 'itself', 'labelled', 'nameless'),
    }),
  },
  { weight: 3, arbitrary: fc.record({ type: fc.constant('task' as const), pick: nat }) },
  fc.record({ type: fc.constantFrom('lose', 'delete'), pick: nat }),
  { weight: 8, arbitrary: fc.record({ type: fc.constant('turn' as const), steps: fc.nat(4) }) },
  {
    weight: 2,
    arbitrary: fc.record({ type: fc.constant('time' as const), minutes: fc.integer({ min: -5, max: 20 }) }),
  },
) as fc.Arbitrary<Step>;

const max = 5;

class History {
  readonly world = new PoolWorld(newPool({ max }));
  /** Maps each node name to the ID of the machine that really backs it. */
  readonly #machines = new Map<string, string>();
  #does: 'works' | 'fails' | 'failsLate' | 'namesOne' = 'works';
  #names = 0;

  constructor() {
    const { world } = this;
    world.provide = ({ id }) => {
      if (this.#does === 'fails') return { ok: false, message: 'fails' };
      world.rented.add(id);
      if (this.#does === 'failsLate') return { ok: false, message: 'fails, but has fetched it' };
      const [node] = world.nodes.keys();
      return this.#does === 'namesOne' && node !== undefined ? { ok: true, node } : { ok: true };
    };
    world.takeBack = ({ id }) => {
      if (this.#does === 'fails') return { ok: false, message: 'fails' };
      for (const [node, machine] of this.#machines) {
        if (machine !== id || world.lost.has(node)) continue;
        expect(world.tasks.get(node) ?? []).toEqual([]);
        this.#machines.delete(node);
        world.nodes.delete(node);
      }
      return { ok: true };
    };
  }

  play(step: Step): void {
    const { world } = this;
    const nodes = [...world.nodes.keys()];
    const one = 'pick' in step ? nodes[step.pick % Math.max(1, nodes.length)] : undefined;
    switch (step.type) {
      case 'want':
        world.want(step.wanted, nodes.slice(0, step.leave % (nodes.length + 1)));
        return;
      case 'provider':
        this.#does = step.does;
        return;
      case 'join':
        this.#join(step);
        return;
      case 'task':
        // The scheduler does not place tasks on cordoned nodes.
        if (one !== undefined && !world.nodes.get(one)?.spec.unschedulable && !world.lost.has(one))
          world.tasks.set(one, [...(world.tasks.get(one) ?? []), taskOn(one, `task-${world.nowMs}`)]);
        return;
      case 'lose':
        if (one !== undefined) this.#lose(one);
        return;
      case 'delete':
        if (one === undefined) return;
        world.nodes.delete(one);
        world.tasks.delete(one);
        return;
      case 'turn':
        world.turn(step.steps);
        expect(world.machines().length - this.#unasked()).toBeLessThanOrEqual(max);
        return;
      case 'time':
        world.nowMs += step.minutes * 60_000;
    }
  }

  /**
   * Stops the faults: the provider works, pending machines join and the desired size stays fixed, so the pool
   * should converge.
   */
  recover(): void {
    const { world } = this;
    this.#does = 'works';
    for (let round = 0; round < 12; round++) {
      for (const id of world.machines('Arriving')) if (!world.nodes.has(id)) this.#arrive(id, id, true);
      world.pass(5);
    }
  }

  #join({ pick, as }: { pick: number; as: 'itself' | 'labelled' | 'nameless' }): void {
    const joined = new Set(this.#machines.values());
    const ready = [...this.world.rented].filter((id) => !joined.has(id));
    const id = ready[pick % Math.max(1, ready.length)];
    if (id !== undefined) this.#arrive(id, as === 'itself' ? id : `host-${++this.#names}`, as !== 'nameless');
  }

  #arrive(id: string, name: string, isLabelled: boolean): void {
    const label: Record<string, string> = isLabelled ? { 'gantry.dev/machine': id } : {};
    this.#machines.set(name, id);
    this.world.join(name, { 'gantry.dev/node-pool': 'big', ...label });
  }

  #lose(name: string): void {
    this.world.lost.add(name);
    this.world.nodes.get(name)!.status.conditions = [{ type: 'Ready', status: 'Unknown' }];
  }

  #unasked(): number {
    return this.world.machines().filter((id) => id.startsWith('host-')).length;
  }
}

test('an unreliable provider never causes a node in use to be deprovisioned, and the pool recovers', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const history = new History();
      history.world.want(3);
      history.world.settle();
      for (const step of steps) history.play(step);
      history.recover();
      const { status } = history.world.pool;
      const leaving = new Set(status.leaving);
      const staying = [...history.world.nodes.keys()].filter((node) => !leaving.has(node));
      expect(staying.length).toBeGreaterThanOrEqual(Math.min(max, status.wanted ?? 0));
      expect(status.machines?.every(({ phase }) => phase === 'Joined')).toBe(true);
    }),
    { numRuns: 250, seed: 15 },
  );
});
