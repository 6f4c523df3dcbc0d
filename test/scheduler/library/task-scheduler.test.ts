/**
 * Tests the scheduler library beyond Fenzo's features: reasons, plugins, ports, already running tasks, and
 * that no offer is exceeded.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import examplePlugins from '../../../docs/examples/scheduler-plugins.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { type Offer, offersOf, type TaskRequest, taskScheduler } from '../../../scheduler/library/index.ts';
import { nodeOf, taskOf } from '../core-cluster.ts';

const offer = (node: string, labels = {}): Offer => ({
  id: `of-${node}`,
  node,
  labels,
  resources: { cpu: 2, memory: '1Gi' },
  ports: [
    { begin: 31_000, end: 31_001 },
    { begin: 31_005, end: 31_005 },
  ],
});
const task = (id: string, more: Partial<TaskRequest> = {}): TaskRequest => ({
  id,
  requests: { cpu: 1 },
  ...more,
});

describe("the library's task scheduler", () => {
  it('explains why a task fits nowhere, and names the closest node', () => {
    const { unplaced } = taskScheduler().scheduleOnce(
      [task('large', { requests: { cpu: 3 } })],
      [offer('a'), offer('b')],
    );
    expect(unplaced).toMatchObject([
      {
        task: { id: 'large' },
        message:
          '0/2 nodes are available: 2 insufficient cpu; closest node a needs 1 more cpu (3 requested, 2 allocatable)',
        reasons: [{ reason: 'insufficient cpu', count: 2 }],
      },
    ]);
    expect(taskScheduler().scheduleOnce([task('lost')]).unplaced[0]?.message).toBe(
      'no resource offers are available',
    );
  });

  it('returns each task with its original fields and distinct assigned ports', () => {
    const tasks = [
      { ...task('a', { ports: 2 }), command: 'serve' },
      { ...task('b', { ports: 1 }), command: 'serve' },
    ];
    const [assignment] = taskScheduler().scheduleOnce(tasks, [offer('n')]).assignments;
    expect(assignment?.tasks.map(({ id, command, ports }) => [id, command, ports])).toEqual([
      ['a', 'serve', [31_000, 31_001]],
      ['b', 'serve', [31_005]],
    ]);
  });

  it('places tasks by priority, then in the order given', () => {
    const tasks = [task('a'), task('b'), task('c', { priority: 1 })];
    const { assignments, unplaced } = taskScheduler().scheduleOnce(tasks, [offer('n')]);
    expect(assignments[0]?.tasks.map(({ id }) => id)).toEqual(['c', 'a']);
    expect(unplaced.map(({ task: { id } }) => id)).toEqual(['b']);
  });

  it('accepts the same plugins as the cluster scheduler', () => {
    const scheduler = taskScheduler({ plugins: examplePlugins });
    const offers = [offer('plain'), offer('solar', { energy: 'solar' })];
    const { assignments, unplaced } = scheduler.scheduleOnce(
      [task('a'), task('b', { labels: { licence: 'matlab' } })],
      offers,
    );
    expect(assignments.map(({ node }) => node)).toEqual(['solar']);
    expect(unplaced[0]?.reasons).toEqual([{ reason: 'without a licence for matlab', count: 2 }]);
  });

  it('leaves a task unplaced if a plugin throws, and places the others', () => {
    const scheduler = taskScheduler({
      plugins: [
        {
          name: 'Fragile',
          filter({ labels }) {
            if (labels['odd']) throw new Error('no such thing as odd');
            return undefined;
          },
        },
      ],
    });
    const tasks = [task('odd', { labels: { odd: 'yes' } }), task('even')];
    for (const _again of [1, 2]) {
      const { assignments, unplaced } = scheduler.scheduleOnce(tasks, [offer('n')]);
      expect(assignments.map(({ tasks: [first] }) => first?.id)).toEqual(['even']);
      expect(unplaced.map(({ message }) => message)).toEqual(['no such thing as odd']);
      scheduler.ended('even');
    }
  });

  it('confines an invalid quantity to the task or call that contains it', () => {
    const scheduler = taskScheduler();
    const wrong = { requests: { cpu: 'many' } };
    const { assignments, unplaced } = scheduler.scheduleOnce([task('a', wrong), task('b')], [offer('n')]);
    expect(assignments[0]?.tasks.map(({ id }) => id)).toEqual(['b']);
    expect(unplaced[0]?.message).toMatch(/"many" is not a quantity/);
    const spoilt = { ...offer('m'), resources: { cpu: 'all' } };
    expect(() => scheduler.scheduleOnce([], [offer('k'), spoilt])).toThrow(/"all" is not a quantity/);
    expect(scheduler.scheduleOnce([task('c')], [offer('k')]).assignments).toHaveLength(1);
  });

  it('accounts for tasks reported as started until they end', () => {
    const scheduler = taskScheduler();
    const alone = task('alone', { constraints: [{ exclusive: true }] });
    scheduler.started(alone, 'n');
    expect(scheduler.scheduleOnce([task('a'), alone], [offer('n')]).unplaced).toMatchObject([
      { message: 'the task is already running on node n' },
      { reasons: [{ reason: expect.stringContaining('anti-affinity'), count: 1 }] },
    ]);
    scheduler.ended('alone');
    expect(scheduler.scheduleOnce([task('a')], [offer('n')]).assignments).toHaveLength(1);
  });

  it('does not use a withdrawn offer or count its node as idle', () => {
    const group = { name: 'all', labels: {}, minIdle: 1, maxIdle: 1, cooldownSeconds: 10 };
    const scheduler = taskScheduler({ holdOffersSeconds: 60, groups: [group], clock: new VirtualClock() });
    expect(scheduler.scheduleOnce([], [offer('n')]).scaling).toEqual([]);
    scheduler.withdraw('of-n');
    const { unplaced, scaling } = scheduler.scheduleOnce([task('a')]);
    expect(unplaced).toHaveLength(1);
    expect(scaling).toEqual([{ group: 'all', add: 1, remove: [] }]);
  });

  it('scales down evenly across zones', () => {
    const group = { name: 'all', labels: {}, minIdle: 0, maxIdle: 6, balancedBy: 'zone' };
    const zones = ['a', 'a', 'a', 'a', 'a', 'b', 'b', 'b', 'c', 'c'];
    const offers = zones.map((zone, at) => offer(`${zone}${at}`, { zone }));
    const [decision] = taskScheduler({ groups: [group], clock: new VirtualClock() }).scheduleOnce(
      [],
      offers,
    ).scaling;
    expect(decision?.remove.map((name) => name[0]).sort()).toEqual(['a', 'a', 'a', 'b']);
  });

  it("places tasks on a cluster's nodes, accounting for existing tasks", () => {
    const nodes = [
      nodeOf('busy', { allocatable: { cpu: '2' } }),
      nodeOf('closed', { allocatable: { cpu: '8' }, cordoned: true }),
      nodeOf('free', { allocatable: { cpu: '2' }, labels: { zone: 'a' } }),
    ];
    const there = taskOf('there', { requests: { cpu: '1500m' } });
    const offers = offersOf(nodes, [{ ...there, spec: { ...there.spec, nodeName: 'busy' } }]);
    expect(offers.map(({ node, resources }) => [node, resources['cpu']])).toEqual([
      ['busy', 0.5],
      ['free', 2],
    ]);
    expect(taskScheduler().scheduleOnce([task('a')], offers).assignments[0]?.node).toBe('free');
  });

  it('never assigns more than was offered, or the same offer twice', async () => {
    const cpu = fc.integer({ min: 1, max: 40 });
    const step = fc.record({
      tasks: fc.array(cpu, { maxLength: 8 }),
      offers: fc.array(fc.record({ node: fc.integer({ min: 0, max: 4 }), cpu }), { maxLength: 4 }),
      ends: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 8 }), fc.constantFrom(0, 100), (steps, hold) => {
        const scheduler = taskScheduler({ holdOffersSeconds: hold, clock: new VirtualClock() });
        const atHand = new Map<string, number>();
        for (const [round, { tasks, offers, ends }] of steps.entries()) {
          const given = offers.map(({ node, cpu: amount }, at) => ({
            id: `${round}-${at}`,
            node: `n${node}`,
            resources: { cpu: amount / 10 },
          }));
          for (const { id, resources } of given) atHand.set(id, resources.cpu);
          const asked = tasks.map((amount, at) => ({ id: `${round}/${at}`, requests: { cpu: amount / 10 } }));
          const { assignments, unplaced, unused } = scheduler.scheduleOnce(asked, given);
          const placed = assignments.flatMap((one) => one.tasks);
          expect(placed.length + unplaced.length).toBe(asked.length);
          for (const one of assignments) {
            const room = one.offers.reduce((sum, { id }) => sum + (atHand.get(id) ?? Number.NaN), 0);
            const taken = one.tasks.reduce((sum, { requests }) => sum + requests.cpu, 0);
            expect(taken).toBeLessThanOrEqual(room + 1e-9);
          }
          for (const { id } of [...assignments.flatMap((one) => one.offers), ...unused])
            expect(atHand.delete(id)).toBe(true);
          if (hold === 0) expect(atHand.size).toBe(0);
          if (ends) for (const { id } of placed) scheduler.ended(id);
        }
      }),
      { seed: 7, numRuns: 200 },
    );
  });
});
