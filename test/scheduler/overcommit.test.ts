/** Tests which tasks are placed on reclaimed resources, which production tasks request but do not use. */
import { expect, it } from 'vitest';
import type { ResourceList } from '../../api/meta/quantity.ts';
import { SchedulerCore, type SchedulerCoreOptions } from '../../scheduler/scheduler-core.ts';
import { nodeOf, type TestTaskOptions, taskOf } from './core-cluster.ts';

const [production, batch, bestEffort] = [200_000, 100_000, -1];
const cpu = (amount: string, priority = batch): TestTaskOptions => ({
  requests: { cpu: amount },
  priority,
  job: 'any',
});

/** A cluster of one node whose CPU is fully requested by a production task. */
class FullNode {
  #nowMs = 0;
  readonly core: SchedulerCore;

  constructor(options: Partial<SchedulerCoreOptions> = {}) {
    this.core = new SchedulerCore({ clock: { monotonicMs: () => this.#nowMs }, ...options });
    this.lend({});
    this.core.set(taskOf('owner', { ...cpu('4', production), nodeName: 'n1', phase: 'Running' }));
  }

  lend(reclaimable: ResourceList): void {
    const allocatable = { cpu: '4', memory: '8Gi', pods: '9' };
    this.core.set(nodeOf('n1', { allocatable, reclaimable }));
  }

  add(name: string, words: TestTaskOptions): void {
    this.core.set(taskOf(name, words));
  }

  /**
   * Returns the newly placed tasks: `lent` for a task on reclaimed resources, `own` for a task on regular
   * capacity.
   */
  settle(): Record<string, string> {
    const places: Record<string, string> = {};
    for (let round = 0; round < 10; round++) {
      this.#nowMs += 2000;
      for (const { queued, lent } of this.core.decide(100).placed) {
        this.core.bound(queued.task);
        places[queued.task.key.replace('default/', '')] = lent ? 'lent' : 'own';
      }
    }
    return places;
  }
}

it('a task of a lower band is placed as soon as reclaimed resources are available', () => {
  const cluster = new FullNode();
  for (const name of ['a', 'b', 'c']) cluster.add(name, cpu('1'));
  expect(cluster.settle()).toEqual({});
  cluster.lend({ cpu: '2' });
  expect(Object.values(cluster.settle())).toEqual(['lent', 'lent']);
  cluster.lend({ cpu: '3' });
  expect(Object.values(cluster.settle())).toEqual(['lent']);
});

it('a terminated task frees reclaimed resources for the next one', () => {
  const cluster = new FullNode();
  cluster.lend({ cpu: '1' });
  cluster.add('first', cpu('1', bestEffort));
  expect(cluster.settle()).toEqual({ first: 'lent' });
  cluster.add('second', cpu('1', bestEffort));
  expect(cluster.settle()).toEqual({});
  cluster.core.remove(taskOf('first'));
  expect(cluster.settle()).toEqual({ second: 'lent' });
});

it('regular capacity is preferred to reclaimed resources, and both to preemption', () => {
  const cluster = new FullNode();
  cluster.core.set(nodeOf('n2', { allocatable: { cpu: '1', pods: '9' } }));
  cluster.lend({ cpu: '1' });
  cluster.add('low', cpu('1', bestEffort));
  expect(cluster.settle()).toEqual({ low: 'own' });
  cluster.add('high', cpu('1'));
  expect(cluster.settle()).toEqual({ high: 'lent' });
});

it('production tasks, gangs, tasks with lentRoom Never and tasks without a job never use reclaimed resources', () => {
  const cluster = new FullNode();
  cluster.lend({ cpu: '4' });
  cluster.add('proud', cpu('1', production));
  cluster.add('careful', { ...cpu('1'), lentRoom: 'Never' });
  cluster.add('alone', { requests: { cpu: '1' }, priority: batch });
  cluster.add('together', { ...cpu('1'), job: 'ring', gang: { minMember: 1 } });
  expect(cluster.settle()).toEqual({});
});

it('a service uses reclaimed resources only if it opts in', () => {
  const cluster = new FullNode();
  cluster.lend({ cpu: '4' });
  cluster.add('service', { ...cpu('1'), restartPolicy: 'Always' });
  cluster.add('deployed', { ...cpu('1', 0), restartPolicy: 'Always' });
  cluster.add('willing', { ...cpu('1'), restartPolicy: 'Always', lentRoom: 'Allowed' });
  expect(cluster.settle()).toEqual({ willing: 'lent' });
});

it('production tasks are placed without regard to overcommitted tasks, and preempt none of them', () => {
  const cluster = new FullNode();
  cluster.lend({ cpu: '4' });
  cluster.add('guest', cpu('4'));
  expect(cluster.settle()).toEqual({ guest: 'lent' });
  cluster.core.remove(taskOf('owner'));
  cluster.add('next', cpu('4', production));
  expect(cluster.settle()).toEqual({ next: 'own' });
});

it('a scheduler with overcommit disabled does not use reclaimed resources', () => {
  const cluster = new FullNode({ lends: false });
  cluster.lend({ cpu: '4' });
  cluster.add('guest', cpu('1'));
  expect(cluster.settle()).toEqual({});
});
