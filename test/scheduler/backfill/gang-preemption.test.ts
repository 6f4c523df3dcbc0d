/**
 * Tests preemption for gangs: capacity is freed for all members at once, within one rack if the gang requires
 * it.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import { clearableDomains } from '../../../scheduler/core/gang-domains.ts';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { planTasks } from '../../../scheduler/what-if/plan-tasks.ts';
import { CoreCluster, nodeOf, type TestNodeOptions, type TestTaskOptions, taskOf } from '../core-cluster.ts';

const rack = 'topology.kubernetes.io/rack';
const inRack = (value: string, cpu = '2'): TestNodeOptions => ({
  allocatable: { cpu, pods: '10' },
  labels: { [rack]: value },
});
const twoRacks = { a1: inRack('a'), a2: inRack('a'), b1: inRack('b'), b2: inRack('b') };

const runs = (name: string, nodeName: string, words: TestTaskOptions = {}): Task =>
  taskOf(name, { requests: { cpu: '2' }, priority: 0, phase: 'Running', nodeName, ...words });

const gangOf = (job: string, size: number, priority = 100_000): Task[] =>
  Array.from({ length: size }, (_, index) =>
    taskOf(`${job}-${index}`, {
      job,
      gang: { minMember: size, topologyKey: rack },
      requests: { cpu: '2' },
      priority,
    }),
  );

interface Outcome {
  /** The node of each task, by task name. */
  places: Record<string, string>;
  displaced: string[];
}

/** Returns the result of the real queue and decider, assuming that preempted tasks terminate immediately. */
function settle(
  nodes: Record<string, TestNodeOptions>,
  running: readonly Task[],
  asked: readonly Task[],
): Outcome {
  const cluster = {
    nodes: Object.entries(nodes).map(([name, words]) => nodeOf(name, words)),
    tasks: running,
    mayPreempt: () => true,
  };
  const outcome: Outcome = { places: {}, displaced: [] };
  for (const one of planTasks(cluster, asked)) {
    if (one.node === undefined) continue;
    outcome.places[one.task.metadata.name] = one.node;
    outcome.displaced.push(...one.displaces.map((key) => key.replace('default/', '')));
  }
  outcome.displaced.sort();
  return outcome;
}

describe('a gang that must stay within one rack', () => {
  const everywhere = ['a1', 'a2', 'b1', 'b2'].map((node) => runs(`on-${node}`, node));

  it('preempts tasks in only one rack', () => {
    expect(settle(twoRacks, everywhere, gangOf('g', 2))).toEqual({
      places: { 'g-0': 'a1', 'g-1': 'a2' },
      displaced: ['on-a1', 'on-a2'],
    });
  });

  it('takes the rack that costs least to clear', () => {
    const running = [runs('dear', 'a1', { priority: 50 }), ...everywhere.slice(1)];
    expect(settle(twoRacks, running, gangOf('g', 2)).displaced).toEqual(['on-b1', 'on-b2']);
  });

  it("uses the rack's free capacity and preempts only for the remainder", () => {
    expect(settle(twoRacks, everywhere.slice(0, 3), gangOf('g', 2))).toEqual({
      places: { 'g-0': 'b1', 'g-1': 'b2' },
      displaced: ['on-b1'],
    });
  });

  it('preempts nothing if no single rack could hold it, even though the cluster could', () => {
    const nothing = { places: {}, displaced: [] };
    expect(settle(twoRacks, everywhere, gangOf('g', 3))).toEqual(nothing);
    const running = [
      runs('above-a', 'a1', { priority: 200_000 }),
      runs('above-b', 'b1', { priority: 200_000 }),
    ];
    expect(settle(twoRacks, [...running, everywhere[1]!, everywhere[3]!], gangOf('g', 2))).toEqual(nothing);
  });

  it('is rejected up front if its members must share a node but need the same host port', () => {
    const gang = { minMember: 2, topologyKey: 'kubernetes.io/hostname' };
    const members = [1, 2].map((at) => taskOf(`g-${at}`, { job: 'g', gang, ports: [{ containerPort: 80 }] }));
    const [first] = planTasks({ nodes: [nodeOf('a1'), nodeOf('a2')], tasks: [] }, members);
    expect(first).toMatchObject({ explanation: { message: expect.stringContaining('no group of nodes') } });
  });

  it('does not consider racks whose tasks it cannot preempt', () => {
    const cluster = new CoreCluster(twoRacks)
      .run('service', 'a1', { requests: { cpu: '2' }, priority: 200_000 })
      .run('scrap', 'b1', { requests: { cpu: '2' } });
    const [first] = gangOf('g', 2);
    const domains = clearableDomains(cluster.state, schedulingTask(first!), 2);
    expect(domains.map(({ value }) => value)).toEqual(['b']);
  });

  it('finds the only rack whose taints it tolerates among many similar ones', () => {
    const taints = [{ key: 'theirs', effect: 'NoSchedule' as const }];
    const theirs = Array.from({ length: 40 }, (_, at) => [`t${at}`, { ...inRack(`r${at}`), taints }]);
    const nodes = { ...Object.fromEntries(theirs), z1: inRack('z', '4') };
    expect(settle(nodes, [], gangOf('g', 1)).places).toEqual({ 'g-0': 'z1' });
  });
});

it('of two gangs that fit only one at a time, the second waits until the first finishes', () => {
  const nodes = { a1: inRack('a'), a2: inRack('a'), b1: inRack('b') };
  const running = [runs('old-1', 'a1'), runs('old-2', 'a2')];
  const first = gangOf('first', 2);
  const second = gangOf('second', 2);
  const { places, displaced } = settle(nodes, running, [...first, ...second]);
  expect(places).toEqual({ 'first-0': 'a1', 'first-1': 'a2' });
  expect(displaced).toEqual(['old-1', 'old-2']);
  expect(settle(nodes, [], second).places).toEqual({ 'second-0': 'a1', 'second-1': 'a2' });
});

it('in any cluster, a gang is placed whole in one rack or not at all, and every gang that fits alone eventually runs', async () => {
  const anyGang = fc.record({
    size: fc.integer({ min: 1, max: 3 }),
    priority: fc.constantFrom(100_000, 150_000),
  });
  const anyNode = fc.record({ rack: fc.constantFrom('a', 'b', 'c'), cpu: fc.constantFrom('2', '4') });
  const anyNodes = fc.array(anyNode, { minLength: 3, maxLength: 8 });
  await fc.assert(
    fc.property(anyNodes, fc.array(anyGang, { minLength: 2, maxLength: 4 }), (nodes, gangs) => {
      const named = Object.fromEntries(nodes.map((node, at) => [`n${at}`, inRack(node.rack, node.cpu)]));
      const running = nodes.map(({ cpu }, at) => runs(`old-${at}`, `n${at}`, { requests: { cpu } }));
      const freeCapacityIn = (name: string): number =>
        nodes.filter((node) => node.rack === name).reduce((sum, node) => sum + Number(node.cpu) / 2, 0);
      const most = Math.max(...['a', 'b', 'c'].map(freeCapacityIn));
      const waiting = new Map(gangs.map(({ size, priority }, at) => [at, gangOf(`g${at}`, size, priority)]));
      // Each round assumes that the gangs placed in earlier rounds have finished.
      for (const _round of gangs) {
        const { places } = settle(named, running, [...waiting.values()].flat());
        for (const [at, members] of waiting) {
          const mine = members.flatMap(({ metadata }) => places[metadata.name] ?? []);
          if (mine.length === 0) continue;
          expect(mine.length).toBe(members.length);
          expect(new Set(mine.map((node) => nodes[Number(node.slice(1))]?.rack)).size).toBe(1);
          waiting.delete(at);
        }
      }
      expect([...waiting.values()].every((members) => members.length > most)).toBe(true);
    }),
    { numRuns: 100 },
  );
});

it('disruption budgets are restored when an attempt to preempt for a gang is rolled back', () => {
  const cluster = new CoreCluster({ n1: inRack('a') }).run('db-0', 'n1', { job: 'db', phase: 'Running' });
  cluster.state.setBudget('default/db', { wanted: 1, maxUnavailable: 1 });
  const { identity, job, uid } = schedulingTask(taskOf('db-0', { job: 'db' }));
  const allowed = (): number | undefined => cluster.state.budgets.over({ job, identity })[0]?.allowed;
  expect(allowed()).toBe(1);
  cluster.state.attempt(() => {
    cluster.state.setEnding(uid, true);
    expect(allowed()).toBe(0);
    return false;
  });
  expect(allowed()).toBe(1);
});
