/** Tests moving long-running services to free capacity for a large task that has been pending for a while. */
import fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Job } from '../../../api/kinds/resources.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { findMoves } from '../../../scheduler/backfill/move-search.ts';
import { scheduleTask } from '../../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { SchedulerCore } from '../../../scheduler/scheduler-core.ts';
import { CoreCluster, nodeOf, type TestTaskOptions, taskOf } from '../core-cluster.ts';
import { SchedulerCluster } from '../scheduler-cluster.ts';

const service = (memory: string, words: TestTaskOptions = {}): TestTaskOptions => ({
  requests: { memory },
  restartPolicy: 'Always',
  priority: 200_000,
  job: 'web',
  ...words,
});

const askIn = (cell: CoreCluster, words: TestTaskOptions) =>
  findMoves(
    { state: cell.state, schedule: (task) => scheduleTask(cell.profile, cell.state.snapshot, task) },
    schedulingTask(taskOf('large', { priority: 200_000, ...words })),
  );

const victims = (room: ReturnType<typeof askIn>) =>
  room && [room.node, ...room.victims.map(({ key }) => key)];

describe('moving tasks to free capacity', () => {
  it('picks the node with the least to move, where every moved task fits elsewhere', () => {
    const cell = new CoreCluster({ n1: {}, n2: {}, n3: {} });
    cell.run('a', 'n1', service('3Gi')).run('b', 'n2', service('4Gi')).run('c', 'n3', service('4Gi'));
    expect(victims(askIn(cell, { requests: { memory: '6Gi' } }))).toEqual(['n1', 'default/a']);
  });

  it('does not happen if a service would fit nowhere else', () => {
    const cell = new CoreCluster({ n1: { labels: { disk: 'ssd' } }, n2: {} });
    const tied = service('3Gi', { nodeSelector: { disk: 'ssd' } });
    cell.run('a', 'n1', tied).run('b', 'n2', service('6Gi'));
    expect(askIn(cell, { requests: { memory: '6Gi' } })).toBeUndefined();
  });

  it("respects a job's disruption budget", () => {
    const cell = new CoreCluster({ n1: {}, n2: {} });
    cell.state.setBudget('default/web', { wanted: 2, maxUnavailable: 0 });
    cell
      .run('a', 'n1', service('3Gi', { phase: 'Running' }))
      .run('b', 'n2', service('3Gi', { phase: 'Running' }));
    expect(askIn(cell, { requests: { memory: '6Gi' } })).toBeUndefined();
  });

  it.each<Record<string, string>>([
    { 'karpenter.sh/do-not-disrupt': 'true' },
    { 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'false' },
  ])('skips tasks annotated with %j', (annotations) => {
    const cell = new CoreCluster({ n1: {}, n2: {} }).run('b', 'n2', service('4Gi'));
    const task = taskOf('a', service('3Gi', { nodeName: 'n1' }));
    cell.state.setTask({ ...task, metadata: { ...task.metadata, annotations } });
    expect(victims(askIn(cell, { requests: { memory: '6Gi' } }))).toEqual(['n2', 'default/b']);
  });

  it('never moves tasks of a higher band', () => {
    const cell = new CoreCluster({ n1: {}, n2: {} })
      .run('a', 'n1', service('3Gi'))
      .run('b', 'n2', service('3Gi'));
    expect(askIn(cell, { requests: { memory: '6Gi' }, priority: 100_000 })).toBeUndefined();
  });

  it('leaves the cluster state unchanged, and every task fits after the proposed moves', () => {
    const sizes = fc.array(fc.integer({ min: 1, max: 6 }), { minLength: 1, maxLength: 3 });
    fc.assert(
      fc.property(
        fc.array(sizes, { minLength: 2, maxLength: 5 }),
        fc.integer({ min: 2, max: 8 }),
        (nodes, asked) => {
          const cell = new CoreCluster(
            Object.fromEntries(nodes.map((_, at) => [`n${at}`, { allocatable: { memory: '8Gi' } }])),
          );
          const there = nodes.flatMap((tasks, at) => {
            let left = 8;
            return tasks.flatMap((size, nth) => {
              if (size > left) return [];
              left -= size;
              return [{ name: `t${at}-${nth}`, node: `n${at}`, words: service(`${size}Gi`) }];
            });
          });
          for (const { name, node, words } of there) cell.run(name, node, words);
          const free = () => [...(cell.state.snapshot.resource('memory')?.free ?? [])];
          const before = free();
          const words = { requests: { memory: `${asked}Gi` } };
          if (cell.decide(words).node !== undefined) return;
          const room = askIn(cell, words);
          expect(free()).toEqual(before);
          if (!room) return;
          for (const { uid } of room.victims) cell.state.removeTask(uid);
          cell.run('large', room.node, words);
          for (const { key } of room.victims) {
            const { name, words: own } = there.find((one) => `default/${one.name}` === key)!;
            const { node } = cell.decide(own, name);
            expect(node).toBeDefined();
            cell.run(`${name}-again`, node!, own);
          }
        },
      ),
      { numRuns: 200, seed: 7 },
    );
  });
});

it('searches for moves count against the batch budget, so that a batch stays short', () => {
  const core = new SchedulerCore({ clock: new VirtualClock(), movesAfterMs: 0 });
  core.set(nodeOf('n1'));
  for (let at = 1; at <= 20; at++) core.set(taskOf(`t${at}`, service(`${10 + at}Gi`)));
  // Each task costs two searches, one for victims and one for moves, and a batch allows eight.
  expect(core.decide(100).refused).toHaveLength(4);
});

describe('a large task among services', () => {
  let cell: SchedulerCluster;
  beforeEach(async () => {
    cell = await SchedulerCluster.open();
    cell.startScheduler();
  });
  afterEach(() => cell.close());

  const production = { restartPolicy: 'Always', priorityClassName: 'production' } as const;
  const ending = async () => (await cell.boundTasks()).filter(({ metadata }) => metadata.deletionTimestamp);

  it('starts within two minutes, and no task is moved during the first minute', async () => {
    for (const name of ['n1', 'n2']) await cell.createNode(name);
    const container = { name: 'main', command: ['true'] };
    const spec = { type: 'Service' as const, replicas: 2, template: { spec: { containers: [container] } } };
    await cell.cluster.client.create(Job, { metadata: { namespace: 'default', name: 'web' }, spec });
    // The filler forces the two services onto different nodes, and is stopped afterwards.
    for (const [name, memory] of Object.entries({ a: '3Gi', filler: '5Gi', b: '3Gi' })) {
      await cell.createTask(name, { requests: { memory }, job: 'web', ...production });
      await cell.cluster.until(async () => (await cell.nodeOfTask(name)) !== undefined);
      await cell.reportPhase(name, 'Running');
    }
    await cell.reportStopped('filler');
    await cell.createTask('large', { requests: { memory: '6Gi' }, ...production });
    await cell.cluster.until(async () => (await cell.task('large')).status.pending !== undefined);
    await cell.cluster.clock.advance(50_000);
    expect(await ending()).toEqual([]);
    await cell.cluster.clock.advance(60_000);
    expect((await ending()).map(({ status }) => status.reason)).toEqual(['Moved']);
    await cell.reportStopped((await ending())[0]!.metadata.name);
    await cell.cluster.until(async () => (await cell.nodeOfTask('large')) !== undefined);
  });
});
