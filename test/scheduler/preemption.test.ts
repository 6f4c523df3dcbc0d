/** Tests the choice of preemption victims. The cases adapted from kube-scheduler are in peers/. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { victimLimit } from '../../api/kinds/scheduling/priority-bands.ts';
import { VirtualClock } from '../../lib/clock.ts';
import { feasible } from '../../scheduler/core/plugin.ts';
import { PreemptionIndex } from '../../scheduler/core/preemption-index.ts';
import { scheduleTask } from '../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../scheduler/core/snapshot/scheduling-task.ts';
import { Decider } from '../../scheduler/decider.ts';
import { SchedulingQueue } from '../../scheduler/queue.ts';
import { CoreCluster, taskOf } from './core-cluster.ts';

const namesOf = (victims: readonly { key: string }[]): string[] =>
  victims.map(({ key }) => key.replace('default/', '')).sort();

describe('bands', () => {
  it.each([
    ['monitoring displaces production', 300_000, 200_000, true],
    ['production displaces batch', 200_000, 100_000, true],
    ['batch displaces best-effort', 100_000, -1, true],
    ['production never displaces production', 299_999, 200_000, false],
    ['batch displaces lesser batch', 150_000, 100_000, true],
    ['no task displaces one of equal priority', 100_000, 100_000, false],
    ['the priority 0 displaces no task of the priority 0', 0, 0, false],
  ])('%s', (_name, priority, other, expected) => {
    expect(other < victimLimit({ priority })).toBe(expected);
  });
});

describe('preemption', () => {
  const full = { allocatable: { cpu: '2', memory: '4Gi', pods: '10' } };
  const cpu = (amount: string, priority = 0) => ({ requests: { cpu: amount }, priority });
  const find = (cluster: CoreCluster, words: Parameters<typeof taskOf>[1]) => {
    const found = new PreemptionIndex(cluster.profile, cluster.state).find(
      schedulingTask(taskOf('p', words)),
    );
    return found && [found.node, ...namesOf(found.victims)];
  };

  const inClass = (priorityClassName: string, priority: number) => ({ priorityClassName, priority });
  const ranks = {
    'no class': { priority: 0 },
    'a class of 1000': inClass('important', 1000),
    'a class of 100000': inClass('urgent', 100_000),
    'a class of -1': inClass('filler', -1),
    batch: inClass('batch', 100_000),
    'best-effort': inClass('best-effort', 0),
  };
  it.each<[keyof typeof ranks, string[]]>([
    ['a class of 100000', ['no class', 'a class of 1000', 'a class of -1', 'best-effort']],
    ['batch', ['a class of -1', 'best-effort']],
    ['a class of 1000', ['no class', 'a class of -1', 'best-effort']],
    ['no class', ['a class of -1', 'best-effort']],
    ['best-effort', ['a class of -1']],
    ['a class of -1', []],
  ])('a task with %s preempts only tasks with %j', (name, expected) => {
    const victims = Object.entries(ranks).filter(([, rank]) => {
      const cluster = new CoreCluster({ n1: full }).run('a', 'n1', { ...cpu('2'), ...rank });
      return find(cluster, { ...cpu('1'), ...ranks[name] }) !== undefined;
    });
    expect(victims.map(([victim]) => victim)).toEqual(expected);
  });

  it('skips nodes that the task could not use even if they were empty', () => {
    const cluster = new CoreCluster({
      n1: { ...full, cordoned: true },
      n2: { ...full, labels: { zone: 'b' } },
    })
      .run('a', 'n1', cpu('2'))
      .run('b', 'n2', cpu('2'));
    expect(find(cluster, cpu('1', 100_000))).toEqual(['n2', 'b']);
    expect(find(cluster, { ...cpu('1', 100_000), nodeSelector: { zone: 'a' } })).toBeUndefined();
  });

  it('frees a host port by preempting only the task that holds it', () => {
    const port = { ports: [{ containerPort: 8080 }] };
    const cluster = new CoreCluster({ n1: full })
      .run('web', 'n1', { ...cpu('1'), ...port })
      .run('job', 'n1', cpu('1'));
    expect(find(cluster, { ...cpu('1', 100_000), ...port })).toEqual(['n1', 'web']);
    cluster
      .run('web', 'n1', { ...cpu('1'), ...port, phase: 'Failed' })
      .run('proxy', 'n1', { ...cpu('1', 200_000), ...port });
    expect(find(cluster, { ...cpu('1', 100_000), ...port })).toBeUndefined();
  });

  it('needs no victims if terminating tasks will free enough capacity', () => {
    const cluster = new CoreCluster({ n1: full, n2: full }).run('a', 'n1', cpu('2')).run('b', 'n2', cpu('2'));
    cluster.state.setEnding('uid-of-b', true);
    expect(find(cluster, cpu('1', 100_000))).toEqual(['n2']);
  });

  it('does not give capacity held for one preemptor to another of the same priority', () => {
    const cluster = new CoreCluster({ n1: full, n2: full }).run('a', 'n1', cpu('2')).run('b', 'n2', cpu('2'));
    const first = schedulingTask(taskOf('first', cpu('2', 100_000)));
    cluster.state.addHold({ node: 'n1', task: first, awaited: ['uid-of-a'] });
    cluster.state.setEnding('uid-of-a', true);
    expect(find(cluster, cpu('2', 100_000))).toEqual(['n2', 'b']);
    expect(cluster.answer(cpu('1'))).toContain('insufficient cpu');
    cluster.state.setEnding('uid-of-b', true);
    cluster.state.addHold({
      node: 'n2',
      task: schedulingTask(taskOf('second', cpu('2', 100_000))),
      awaited: ['uid-of-b'],
    });
    expect(find(cluster, cpu('2', 100_000))).toBeUndefined();
    expect(find(cluster, cpu('2', 200_000))).toEqual(['n1', 'first']);
  });

  const gpus = (milli: number, priority = 0) => ({
    requests: { 'gantry.dev/gpu-milli': `${milli}` },
    priority,
  });
  const onGpu = (name: string, milli: number, priority = 0) => ({
    ...gpus(milli, priority),
    devices: { [name]: milli },
  });

  it('frees a whole GPU from all tasks that share it, and a fraction from as few as possible', () => {
    const cluster = new CoreCluster({ n1: { devices: ['gpu0', 'gpu1'] } })
      .run('a', 'n1', onGpu('gpu0', 300, 50))
      .run('b', 'n1', onGpu('gpu0', 300))
      .run('c', 'n1', onGpu('gpu1', 700, 50))
      .run('d', 'n1', onGpu('gpu1', 300, 200_000));
    expect(find(cluster, gpus(1000, 100_000))).toEqual(['n1', 'a', 'b']);
    expect(find(cluster, gpus(600, 100_000))).toEqual(['n1', 'b']);
    expect(find(cluster, gpus(2000, 100_000))).toBeUndefined();
    cluster.state.setEnding('uid-of-c', true);
    expect(find(cluster, gpus(600, 100_000))).toEqual(['n1']);
  });

  it('does not give a GPU that is being freed for one preemptor to the next', () => {
    const cluster = new CoreCluster({ n1: { devices: ['gpu0', 'gpu1'] } })
      .run('a', 'n1', onGpu('gpu0', 600))
      .run('b', 'n1', onGpu('gpu1', 600));
    const first = schedulingTask(taskOf('first', gpus(700, 100_000)));
    cluster.state.addHold({ node: 'n1', task: first, awaited: ['uid-of-a'] });
    expect(find(cluster, gpus(700, 100_000))).toEqual(['n1', 'b']);
    cluster.state.removeTask('uid-of-a');
    expect(cluster.state.snapshot.deviceFree(0)).toEqual([300, 400]);
    cluster.state.takeHold('uid-of-first');
    expect(cluster.decide(gpus(700)).node).toBe('n1');
  });

  it('chooses a sufficient and minimal set of victims for GPUs', async () => {
    const anyRun = fc.record({
      milli: fc.constantFrom(200, 300, 500, 1000, 2000),
      priority: fc.constantFrom(0, 50, 200_000),
    });
    const property = fc.property(
      fc.array(anyRun, { maxLength: 30 }),
      fc.constantFrom(300, 700, 1000, 2000),
      (runs, milli) => {
        const cluster = new CoreCluster({ n1: { devices: ['a', 'b', 'c'] }, n2: { devices: ['a', 'b'] } });
        for (const [at, run] of runs.entries()) {
          const { node } = cluster.decide(gpus(run.milli));
          const task = schedulingTask(taskOf(`t${at}`, gpus(run.milli, run.priority)));
          if (node !== undefined) cluster.state.assume(task, node);
        }
        const asked = gpus(milli, 100_000);
        const isPlaced = (): boolean => cluster.decide(asked).node !== undefined;
        if (isPlaced()) return;
        const found = new PreemptionIndex(cluster.profile, cluster.state).find(
          schedulingTask(taskOf('p', asked)),
        );
        for (const [at, { uid, priority }] of (found?.victims ?? []).entries()) {
          expect(priority).toBeLessThan(100_000);
          cluster.state.removeTask(uid);
          expect(isPlaced()).toBe(at === found!.victims.length - 1);
        }
      },
    );
    await fc.assert(property, { numRuns: 300 });
  });

  const blue = { labels: { color: 'blue' } };
  const selector = { labelSelector: { matchLabels: { color: 'blue' } } };
  const apart = {
    affinity: {
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [
          { topologyKey: 'kubernetes.io/hostname', ...selector },
        ],
      },
    },
  };
  const spreadOut = {
    topologySpreadConstraints: [
      {
        maxSkew: 1,
        topologyKey: 'kubernetes.io/hostname',
        whenUnsatisfiable: 'DoNotSchedule' as const,
        nodeAffinityPolicy: 'Honor' as const,
        nodeTaintsPolicy: 'Ignore' as const,
        ...selector,
      },
    ],
  };

  it.each([
    ['anti-affinity of its own', { ...cpu('500m', 100_000), ...blue, ...apart }, blue],
    ['anti-affinity of those there', { ...cpu('500m', 100_000), ...blue }, { ...blue, ...apart }],
  ])('for %s evicts only the conflicting tasks', (_name, preemptor, other) => {
    const cluster = new CoreCluster({ n1: full, n2: full })
      .run('other', 'n1', { ...cpu('500m'), ...other })
      .run('plain', 'n1', cpu('500m'))
      .run('above', 'n2', { ...cpu('500m', 200_000), ...other });
    expect(find(cluster, preemptor)).toEqual(['n1', 'other']);
    cluster.state.setEnding('uid-of-other', true);
    expect(find(cluster, preemptor)).toEqual(['n1']);
  });

  it('for a required spread constraint evicts only the tasks above maxSkew', () => {
    const cluster = new CoreCluster({
      n1: full,
      n2: { ...full, allocatable: { ...full.allocatable, cpu: '100m' } },
    })
      .run('first', 'n1', { ...cpu('500m', 50), ...blue })
      .run('second', 'n1', { ...cpu('500m'), ...blue })
      .run('third', 'n1', { ...cpu('500m'), ...blue });
    expect(find(cluster, { ...cpu('500m', 100_000), ...blue, ...spreadOut })).toEqual([
      'n1',
      'first',
      'second',
      'third',
    ]);
    cluster.run('small', 'n2', { ...cpu('100m', 100_000), ...blue });
    expect(find(cluster, { ...cpu('500m', 100_000), ...blue, ...spreadOut })).toEqual([
      'n1',
      'second',
      'third',
    ]);
  });

  it('immediately gives held but unused capacity to a task of higher priority', () => {
    const cluster = new CoreCluster({ n1: full });
    const queue: SchedulingQueue = new SchedulingQueue({
      clock: new VirtualClock(),
      sort: cluster.profile.queueSort,
      hint: () => false,
    });
    const { profile, state } = cluster;
    state.addHold({ node: 'n1', task: schedulingTask(taskOf('first', cpu('2', 100_000))), awaited: [] });
    const decider = new Decider({ profile, state, queue, mayPreempt: () => true });
    queue.add(schedulingTask(taskOf('urgent', cpu('2', 200_000))));
    expect(decider.decideBatch(1).displacements.map(({ preemption }) => namesOf(preemption.victims))).toEqual(
      [['first']],
    );
    expect(decider.decideBatch(1).placed.map(({ queued, node }) => [queued.task.key, node])).toEqual([
      ['default/urgent', 'n1'],
    ]);
  });

  it('finds the same candidates from its cache as from a fresh search, and their victims free enough capacity', async () => {
    const anyRun = fc.record({
      name: fc.nat(20),
      node: fc.nat(4),
      cpu: fc.constantFrom('500m', '1', '2'),
      priority: fc.constantFrom(0, 50, 100_000, 200_000),
      over: fc.boolean(),
      words: fc.constantFrom({}, blue, { ...blue, ...apart }),
    });
    const anyTask = fc.constantFrom({}, blue, { ...blue, ...apart }, { ...blue, ...spreadOut });
    await fc.assert(
      fc.property(fc.array(anyRun, { minLength: 10, maxLength: 60 }), anyTask, (runs, asked) => {
        const cluster = new CoreCluster(
          Object.fromEntries([0, 1, 2, 3, 4].map((name) => [`n${name}`, full])),
        );
        const index = new PreemptionIndex(cluster.profile, cluster.state);
        const task = schedulingTask(taskOf('p', { ...cpu('2', 200_000), ...asked }));
        for (const { name, node, over, ...run } of runs) {
          const { uid } = schedulingTask(taskOf(`t${name}`));
          if (over) cluster.state.removeTask(uid);
          else cluster.run(`t${name}`, `n${node}`, { ...cpu(run.cpu, run.priority), ...run.words });
          const found = index.find(task);
          expect(found).toEqual(new PreemptionIndex(cluster.profile, cluster.state).find(task));
          for (const { priority } of found?.victims ?? []) expect(priority).toBeLessThan(200_000);
        }
        const last = index.find(task);
        for (const { uid } of last?.victims ?? []) cluster.state.removeTask(uid);
        scheduleTask(cluster.profile, cluster.state.snapshot, task);
        if (last) expect(cluster.profile.verdicts[last.slot]).toBe(feasible);
      }),
      { numRuns: 60 },
    );
  });
});
