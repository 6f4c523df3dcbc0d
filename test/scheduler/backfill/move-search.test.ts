/** Tests moving long-running services to free capacity for a large task that has been pending for a while. */
import * as fc from 'fast-check';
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

const askIn = (fixture: CoreCluster, words: TestTaskOptions) =>
  findMoves(
    { state: fixture.state, schedule: (task) => scheduleTask(fixture.profile, fixture.state.snapshot, task) },
    schedulingTask(taskOf('large', { priority: 200_000, ...words })),
  );

const victims = (room: ReturnType<typeof askIn>) =>
  room && [room.node, ...room.victims.map(({ key }) => key)];

describe('moving tasks to free capacity', () => {
  it('picks the node with the least to move, where every moved task fits elsewhere', () => {
    const fixture = new CoreCluster({ n1: {}, n2: {}, n3: {} });
    fixture.run('a', 'n1', service('3Gi')).run('b', 'n2', service('4Gi')).run('c', 'n3', service('4Gi'));
    expect(victims(askIn(fixture, { requests: { memory: '6Gi' } }))).toEqual(['n1', 'default/a']);
  });

  it('does not happen if a service would fit nowhere else', () => {
    const fixture = new CoreCluster({ n1: { labels: { disk: 'ssd' } }, n2: {} });
    const tied = service('3Gi', { nodeSelector: { disk: 'ssd' } });
    fixture.run('a', 'n1', tied).run('b', 'n2', service('6Gi'));
    expect(askIn(fixture, { requests: { memory: '6Gi' } })).toBeUndefined();
  });

  it("respects a job's disruption budget", () => {
    const fixture = new CoreCluster({ n1: {}, n2: {} });
    fixture.state.setBudget('default/web', { wanted: 2, maxUnavailable: 0 });
    fixture
      .run('a', 'n1', service('3Gi', { phase: 'Running' }))
      .run('b', 'n2', service('3Gi', { phase: 'Running' }));
    expect(askIn(fixture, { requests: { memory: '6Gi' } })).toBeUndefined();
  });

  it.each<Record<string, string>>([
    { 'karpenter.sh/do-not-disrupt': 'true' },
    { 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'false' },
  ])('skips tasks annotated with %j', (annotations) => {
    const fixture = new CoreCluster({ n1: {}, n2: {} }).run('b', 'n2', service('4Gi'));
    const task = taskOf('a', service('3Gi', { nodeName: 'n1' }));
    fixture.state.setTask({ ...task, metadata: { ...task.metadata, annotations } });
    expect(victims(askIn(fixture, { requests: { memory: '6Gi' } }))).toEqual(['n2', 'default/b']);
  });

  it('never moves tasks of a higher band', () => {
    const fixture = new CoreCluster({ n1: {}, n2: {} })
      .run('a', 'n1', service('3Gi'))
      .run('b', 'n2', service('3Gi'));
    expect(askIn(fixture, { requests: { memory: '6Gi' }, priority: 100_000 })).toBeUndefined();
  });

  it('leaves the cluster state unchanged, and every task fits after the proposed moves', async () => {
    const sizes = fc.array(fc.integer({ min: 1, max: 6 }), { minLength: 1, maxLength: 3 });
    await fc.assert(
      fc.property(
        fc.array(sizes, { minLength: 2, maxLength: 5 }),
        fc.integer({ min: 2, max: 8 }),
        (nodes, asked) => {
          const fixture = new CoreCluster(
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
          for (const { name, node, words } of there) fixture.run(name, node, words);
          const free = () => [...(fixture.state.snapshot.resource('memory')?.free ?? [])];
          const before = free();
          const words = { requests: { memory: `${asked}Gi` } };
          if (fixture.decide(words).node !== undefined) return;
          const room = askIn(fixture, words);
          expect(free()).toEqual(before);
          if (!room) return;
          for (const { uid } of room.victims) fixture.state.removeTask(uid);
          fixture.run('large', room.node, words);
          for (const { key } of room.victims) {
            const { name, words: own } = there.find((one) => `default/${one.name}` === key)!;
            const { node } = fixture.decide(own, name);
            expect(node).toBeDefined();
            fixture.run(`${name}-again`, node!, own);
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
  let fixture: SchedulerCluster;
  beforeEach(async () => {
    fixture = await SchedulerCluster.open();
    fixture.startScheduler();
  });
  afterEach(() => fixture.close());

  const production = { restartPolicy: 'Always', priorityClassName: 'production' } as const;
  const ending = async () =>
    (await fixture.boundTasks()).filter(({ metadata }) => metadata.deletionTimestamp);

  it('starts within two minutes, and no task is moved during the first minute', async () => {
    for (const name of ['n1', 'n2']) await fixture.createNode(name);
    const container = { name: 'main', command: ['true'] };
    const spec = { type: 'Service' as const, replicas: 2, template: { spec: { containers: [container] } } };
    await fixture.cluster.client.create(Job, { metadata: { namespace: 'default', name: 'web' }, spec });
    // The filler forces the two services onto different nodes, and is stopped afterwards.
    for (const [name, memory] of Object.entries({ a: '3Gi', filler: '5Gi', b: '3Gi' })) {
      await fixture.createTask(name, { requests: { memory }, job: 'web', ...production });
      await fixture.cluster.until(async () => (await fixture.nodeOfTask(name)) !== undefined);
      await fixture.reportPhase(name, 'Running');
    }
    await fixture.reportStopped('filler');
    await fixture.createTask('large', { requests: { memory: '6Gi' }, ...production });
    await fixture.cluster.until(async () => (await fixture.task('large')).status.pending !== undefined);
    await fixture.cluster.clock.advance(50_000);
    expect(await ending()).toEqual([]);
    await fixture.cluster.clock.advance(60_000);
    expect((await ending()).map(({ status }) => status.reason)).toEqual(['Moved']);
    await fixture.reportStopped((await ending())[0]!.metadata.name);
    await fixture.cluster.until(async () => (await fixture.nodeOfTask('large')) !== undefined);
  });
});
