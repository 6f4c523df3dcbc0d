import { describe, expect, it } from 'vitest';
import { Profile, spreadingPlugins } from '../../../scheduler/core/profile.ts';
import { UserPlugins } from '../../../scheduler/user-plugins/load-plugins.ts';
import { planTasks } from '../../../scheduler/what-if/plan-tasks.ts';
import { WhatIfCluster } from '../../../scheduler/what-if/what-if-cluster.ts';
import { whyPending } from '../../../scheduler/what-if/why.ts';
import { nodeOf, taskOf } from '../core-cluster.ts';

const node = (name: string) => nodeOf(name, { allocatable: { cpu: '2', memory: '4Gi', pods: '10' } });

describe('a plan', () => {
  it('accounts for each placement when placing the next task', () => {
    const cluster = { nodes: [node('n1'), node('n2')], tasks: [] };
    const tasks = ['a', 'b', 'c'].map((name) => taskOf(name, { requests: { cpu: '1500m' } }));
    const planned = planTasks(cluster, tasks);
    expect(planned.map((one) => one.node)).toEqual(['n1', 'n2', undefined]);
    const [, , last] = planned;
    expect(last && last.node === undefined && last.explanation.message).toContain('2 insufficient cpu');
  });

  it('accounts for placed tasks per GPU', () => {
    const n1 = nodeOf('n1', { devices: ['gpu0', 'gpu1'] });
    const tasks = ['a', 'b', 'c'].map((name) =>
      taskOf(name, { requests: { 'gantry.dev/gpu-milli': '600' } }),
    );
    expect(planTasks({ nodes: [n1], tasks: [] }, tasks).map((one) => one.node)).toEqual([
      'n1',
      'n1',
      undefined,
    ]);
  });

  it('reaches a task that fits after many high-priority tasks that do not', () => {
    const large = Array.from({ length: 12 }, (_, at) =>
      taskOf(`large-${at}`, { requests: { cpu: `${at + 3}` }, priority: 200_000 }),
    );
    const planned = planTasks({ nodes: [node('n1')], tasks: [] }, [
      ...large,
      taskOf('small', { requests: { cpu: '1' } }),
    ]);
    expect(planned[0]).toMatchObject({ task: { metadata: { name: 'small' } }, node: 'n1' });
    expect(planned).toHaveLength(13);
  });

  it('uses the given scheduler profile, including user plugins', () => {
    const plugins = new UserPlugins(
      "module.exports = { name: 'Only', filter: (task, node) => node.name === task.labels.on ? undefined : 'not it' };",
      'plugins.cjs',
    );
    const cluster = {
      nodes: [node('n1'), node('n2')],
      tasks: [],
      profile: new Profile([...spreadingPlugins, ...plugins.entries]),
    };
    const tasks = ['n2', 'n1', 'n3'].map((on) => taskOf(`to-${on}`, { labels: { on } }));
    const planned = planTasks(cluster, tasks);
    expect(Object.fromEntries(planned.map((one) => [one.task.metadata.name, one.node]))).toEqual({
      'to-n1': 'n1',
      'to-n2': 'n2',
      'to-n3': undefined,
    });
    const why = whyPending(new WhatIfCluster(cluster.nodes, [], cluster), tasks[2]!);
    expect(why.fits || why.explanation.message).toContain('2 not it');
  });

  it('decides in the order of the queue: higher priority first', () => {
    const cluster = { nodes: [node('n1')], tasks: [] };
    const low = taskOf('low', { requests: { cpu: '2' }, priority: 1 });
    const high = taskOf('high', { requests: { cpu: '2' }, priority: 2 });
    const names = planTasks(cluster, [low, high]).map((one) => [one.task.metadata.name, one.node]);
    expect(names).toEqual([
      ['high', 'n1'],
      ['low', undefined],
    ]);
  });

  it('accounts for running tasks, but not for finished ones', () => {
    const running = taskOf('running', { nodeName: 'n1', requests: { cpu: '1' } });
    const over = taskOf('over', { nodeName: 'n1', requests: { cpu: '1' }, phase: 'Succeeded' });
    const cluster = { nodes: [node('n1')], tasks: [running, over] };
    const planned = planTasks(cluster, [
      taskOf('a', { requests: { cpu: '1' } }),
      taskOf('b', { requests: { cpu: '1' } }),
    ]);
    expect(planned.map((one) => one.node)).toEqual(['n1', undefined]);
  });

  it('places gangs together, and lists the tasks that production would preempt', () => {
    const there = ['a', 'b'].map((name) =>
      taskOf(name, { nodeName: name === 'a' ? 'n1' : 'n2', requests: { cpu: '2' }, priority: 0 }),
    );
    const cluster = { nodes: [node('n1'), node('n2')], tasks: there };
    const ranks = ['r-0', 'r-1'].map((name) =>
      taskOf(name, { job: 'r', gang: { minMember: 2 }, requests: { cpu: '1500m' }, priority: 200_000 }),
    );
    expect(planTasks({ ...cluster, preempts: false }, ranks).map((one) => one.node)).toEqual([
      undefined,
      undefined,
    ]);
    const planned = planTasks(cluster, ranks);
    expect(planned.map((one) => one.node !== undefined && [one.node, ...one.displaces])).toEqual([
      ['n1', 'default/a'],
      ['n2', 'default/b'],
    ]);
    const [larger] = planTasks(cluster, ranks.slice(0, 1));
    expect(larger && larger.node === undefined && larger.explanation.message).toContain('but only 1 exists');
  });
});
