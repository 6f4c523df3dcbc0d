/** Tests placing services and batch tasks on different nodes while capacity allows. */
import { describe, expect, it } from 'vitest';
import { ClassIndex } from '../../scheduler/core/class-index.ts';
import { Profile, segregatingPlugins } from '../../scheduler/core/profile.ts';
import { scheduleTask } from '../../scheduler/core/schedule.ts';
import { schedulingTask } from '../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, type TestNodeOptions, type TestTaskOptions, taskOf } from './core-cluster.ts';

const service: TestTaskOptions = { restartPolicy: 'Always', requests: { cpu: '500m' } };
const batch: TestTaskOptions = { restartPolicy: 'Never', requests: { cpu: '500m' } };

/** Places each task in turn, and checks that the class index agrees with a full scan. */
function play(
  nodes: Record<string, TestNodeOptions>,
  tasks: TestTaskOptions[],
  plugins = segregatingPlugins,
): string[] {
  const { state } = new CoreCluster(nodes);
  const profile = new Profile(plugins);
  const index = new ClassIndex(profile, state.snapshot);
  return tasks.map((words, at) => {
    const task = schedulingTask(taskOf(`t${at}`, words));
    const decision = index.schedule(task);
    expect(decision).toEqual(scheduleTask(profile, state.snapshot, task));
    if (decision.node !== undefined) state.assume(task, decision.node);
    return decision.node ?? 'nowhere';
  });
}

describe('segregation of long-running and batch tasks', () => {
  const cases: [string, Record<string, TestNodeOptions>, TestTaskOptions[], string[]][] = [
    [
      'each goes to its own kind',
      { n1: {}, n2: {} },
      [service, batch, service, batch],
      ['n1', 'n2', 'n1', 'n2'],
    ],
    [
      'an empty node is preferred to one with the other kind',
      { n1: {}, n2: {}, n3: {} },
      [service, batch],
      ['n1', 'n2'],
    ],
    [
      'a node with the same kind is preferred to an empty one',
      { n1: {}, n2: {} },
      [batch, batch, batch],
      ['n1', 'n1', 'n1'],
    ],
    [
      'both kinds share a node if there is no other capacity',
      { n1: { allocatable: { cpu: '1', memory: '1Gi', pods: '10' } } },
      [service, batch, batch],
      ['n1', 'n1', 'nowhere'],
    ],
  ];

  it.each(cases)('%s', (_name, nodes, tasks, placed) => {
    expect(play(nodes, tasks)).toEqual(placed);
  });

  it('the default profile packs them together', () => {
    expect(play({ n1: {}, n2: {} }, [service, batch], [...segregatingPlugins.slice(0, -1)])).toEqual([
      'n1',
      'n1',
    ]);
  });

  it('terminated tasks no longer count', () => {
    const { state, profile } = new CoreCluster({ n1: {}, n2: {} });
    const task = schedulingTask(taskOf('t', service));
    state.assume(task, 'n1');
    expect([...state.snapshot.longLived.slice(0, 2)]).toEqual([1, 0]);
    state.forget(task.uid);
    expect([...state.snapshot.longLived.slice(0, 2)]).toEqual([0, 0]);
    expect(scheduleTask(profile, state.snapshot, task).node).toBe('n1');
  });
});
