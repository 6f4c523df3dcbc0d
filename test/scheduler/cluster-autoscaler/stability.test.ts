/**
 * Checks that the autoscaler does not flap: under random load on a virtual clock, it provisions machines only
 * for new work.
 */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { AutoscaledCluster, batchTaskOf, poolOf, serviceOf } from './pools.ts';

const lookMs = 10_000;

/**
 * A simulated cluster that also acts as the controller and the scheduler: it adds and removes machines and
 * binds tasks.
 */
class SimulatedCluster extends AutoscaledCluster {
  readonly running = new Map<string, string>();

  turn(): { fetched: number; returned: number } {
    const before = this.pools.map(({ nodes }) => nodes.length);
    this.look(lookMs);
    let returned = 0;
    for (const pool of this.pools) {
      for (const name of pool.leaving) {
        for (const [task, node] of this.running) if (node === name) this.requeue(task);
        this.removeNode(name);
        returned++;
      }
      while (pool.nodes.length < pool.wanted) this.addNode(pool.name);
    }
    this.place();
    const after = this.pools.map(({ nodes }) => nodes.length);
    const grown = after.reduce((sum, count, at) => sum + count - before[at]!, 0);
    return { fetched: grown + returned, returned };
  }

  requeue(name: string): void {
    this.running.delete(name);
    this.fork.remove(serviceOf(name));
    this.wait(this.tasks.get(name)!);
  }

  end(name: string): void {
    this.running.delete(name);
    this.waiting.delete(`uid-of-${name}`);
    this.fork.remove(batchTaskOf(name));
  }

  readonly tasks = new Map<string, ReturnType<typeof batchTaskOf>>();
  add(task: ReturnType<typeof batchTaskOf>): void {
    this.tasks.set(task.metadata.name, task);
    this.wait(task);
  }

  /** Places pending tasks by best fit, as the scheduler does. */
  place(): void {
    for (const task of [...this.waiting.values()]) {
      const asked = Number(task.spec.containers[0]!.resources!.requests!['cpu']);
      const nodes = this.pools.flatMap(({ nodes }) => nodes.map(({ name }) => name));
      const free = (name: string) => 4 * (1 - this.fork.fullness(name));
      const [best] = nodes.filter((name) => free(name) >= asked - 1e-9).sort((a, b) => free(a) - free(b));
      if (best === undefined) continue;
      this.run(task, best);
      this.running.set(task.metadata.name, best);
    }
  }
}

const event = fc.record({
  adds: fc.array(fc.record({ cpu: fc.integer({ min: 1, max: 4 }), isService: fc.boolean() }), {
    maxLength: 4,
  }),
  ends: fc.nat({ max: 3 }),
  quiet: fc.nat({ max: 12 }),
});

it('a cluster with constant load settles, and does not provision again what it released', async () => {
  await fc.assert(
    fc.property(fc.array(event, { minLength: 1, maxLength: 15 }), (events) => {
      const cluster = new SimulatedCluster(poolOf('big', { idleAfterMs: 30_000 }));
      let count = 0;
      for (const { adds, ends, quiet } of events) {
        for (const { cpu, isService } of adds) {
          const make = isService ? serviceOf : batchTaskOf;
          cluster.add(make(`t${count++}`, { requests: { cpu: `${cpu}` } }));
        }
        for (const name of [...cluster.running.keys()].slice(0, ends)) cluster.end(name);
        cluster.turn();
        // No new tasks arrive from here on. Pending tasks get their machines in this iteration, and none are
        // provisioned afterwards.
        cluster.turn();
        for (let turn = 0; turn < quiet; turn++) expect(cluster.turn().fetched).toBe(0);
      }
      for (let turn = 0; turn < 60; turn++) expect(cluster.turn().fetched).toBe(0);
      for (let turn = 0; turn < 10; turn++) expect(cluster.turn()).toEqual({ fetched: 0, returned: 0 });
      expect(cluster.waiting.size).toBe(0);
    }),
    { seed: 1, numRuns: 25 },
  );
});
