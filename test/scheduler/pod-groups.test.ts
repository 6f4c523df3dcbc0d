/** Tests how the scheduler's core places, preempts and explains gangs that come from PodGroups. */

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { NodePool, type Task } from '../../api/kinds/resources.ts';
import { coscheduling, podGroupSupport, volcano } from '../../api/kinds/scheduling/pod-groups.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Plugin } from '../../scheduler/core/plugin.ts';
import { Profile } from '../../scheduler/core/profile.ts';
import { SchedulerCore } from '../../scheduler/scheduler-core.ts';
import { whyGangPending } from '../../scheduler/what-if/gang-why.ts';
import { AutoscaledCluster, poolOf } from './cluster-autoscaler/pools.ts';
import { nodeOf, type TestNodeOptions, type TestTaskOptions, taskOf } from './core-cluster.ts';
import { memberOf, podGroupOf } from './pod-group-objects.ts';

type MemberOptions = TestTaskOptions & { role?: string };

const sized = (cpu: number, more: object = {}): TestNodeOptions => ({
  allocatable: { cpu: String(cpu), pods: '110', ...more },
});

/** A cluster in which binds succeed and victims terminate at once. A member's name starts with that of its group. */
class Cluster {
  nowMs = 0;
  readonly core = new SchedulerCore({ clock: { monotonicMs: () => this.nowMs }, name: 'default-scheduler' });
  readonly tasks = new Map<string, Task>();
  readonly reasons = new Map<string, string>();
  readonly evicted: string[] = [];

  constructor(...nodes: (number | TestNodeOptions)[]) {
    for (const api of [coscheduling, volcano]) this.core.set(podGroupSupport(api, 'On', true));
    for (const [at, node] of nodes.entries())
      this.core.set(nodeOf(`n${at}`, typeof node === 'number' ? sized(node) : node));
  }

  group(key: string, spec: unknown): this {
    this.core.set(podGroupOf(volcano, key, spec));
    return this;
  }

  set(task: Task): this {
    this.tasks.set(task.metadata.name, task);
    this.core.set(task);
    return this;
  }

  add(name: string, cpu: number, options: MemberOptions = {}): this {
    return this.set(
      memberOf(volcano, name, { ...options, requests: { cpu: String(cpu), ...options.requests } }),
    );
  }

  end(name: string, phase: 'Succeeded' | 'Failed'): this {
    return this.set({ ...this.tasks.get(name)!, status: { phase } });
  }

  remove(name: string): this {
    this.core.remove(this.tasks.get(name)!);
    this.tasks.delete(name);
    return this;
  }

  /** Schedules for a minute, and returns the tasks that are on a node. */
  running(): string[] {
    for (let round = 0; round < 6; round++) {
      this.nowMs += 10_000;
      const { placed, refused, displacements, failed } = this.core.decide(500);
      expect(failed).toEqual([]);
      const nameOf = ({ key }: { key: string }): string => key.split('/')[1]!;
      for (const { queued, explanation } of refused)
        this.reasons.set(nameOf(queued.task), `${explanation.reason}: ${explanation.message}`);
      for (const { queued, node } of placed) {
        const task = this.tasks.get(nameOf(queued.task))!;
        this.set({ ...task, spec: { ...task.spec, nodeName: node }, status: { phase: 'Running' } });
      }
      for (const victim of displacements.flatMap(({ preemption }) => preemption.victims)) {
        if (victim.isReservation) continue;
        this.evicted.push(nameOf(victim));
        this.remove(nameOf(victim));
      }
    }
    return [...this.tasks].flatMap(([name, { status }]) => (status.phase === 'Running' ? name : [])).sort();
  }
}

describe('members of different sizes', () => {
  it('are placed together once all fit, and occupy nothing before', () => {
    const cluster = new Cluster(4, 4).set(taskOf('other', { requests: { cpu: '2' }, nodeName: 'n0' }));
    cluster.group('g', { minMember: 3 }).add('g-head', 1).add('g-w0', 3).add('g-w1', 3);
    expect(cluster.running()).toEqual([]);
    expect(cluster.reasons.get('g-head')).toMatch(
      /^Unschedulable: PodGroup "g" needs 3 tasks scheduled together, but 2 fit; no room for g-w1: /,
    );
    expect(cluster.remove('other').running()).toEqual(['g-head', 'g-w0', 'g-w1']);
  });

  it('fill the nodes exactly', () => {
    const cluster = new Cluster(4, 4).group('g', { minMember: 4 });
    cluster.add('g-a', 1).add('g-b', 1).add('g-c', 3).add('g-d', 3);
    expect(cluster.running()).toHaveLength(4);
  });

  it('leave the only GPU node to the member that needs it', () => {
    const cluster = new Cluster(sized(4, { 'nvidia.com/gpu': '1' }), 5).group('g', { minMember: 2 });
    cluster.add('g-head', 4).add('g-worker', 1, { requests: { 'nvidia.com/gpu': '1' } });
    expect(cluster.running()).toHaveLength(2);
  });

  it('leave a node to a small member that can run nowhere else', () => {
    const cluster = new Cluster(4, 5).group('g', { minMember: 2 });
    cluster.add('g-big', 4).add('g-small', 1, { nodeSelector: { 'kubernetes.io/hostname': 'n0' } });
    expect(cluster.running()).toHaveLength(2);
  });

  it('may have affinity to each other', () => {
    const term = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { is: 'head' } } };
    const affinity = { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
    const cluster = new Cluster(4).group('g', { minMember: 2 });
    cluster.add('g-worker', 3, { affinity }).add('g-head', 1, { labels: { is: 'head' } });
    expect(cluster.running()).toHaveLength(2);
  });

  it('start with the first ones, or else with the smallest', () => {
    const elastic = new Cluster(6)
      .group('g', { minMember: 2 })
      .add('g-head', 1)
      .add('g-w0', 3)
      .add('g-w1', 3);
    expect(elastic.running()).toEqual(['g-head', 'g-w0']);
    const tight = new Cluster(4).group('g', { minMember: 2 }).add('g-a', 4).add('g-b', 2).add('g-c', 2);
    expect(tight.running()).toEqual(['g-b', 'g-c']);
  });

  it('include those that minTaskMember asks for', () => {
    const cluster = new Cluster(4).group('g', { minMember: 2, minTaskMember: { ps: 1 } });
    for (const name of ['g-a', 'g-b', 'g-c']) cluster.add(name, 1, { role: 'worker' });
    expect(cluster.running()).toEqual([]);
    expect(cluster.reasons.get('g-a')).toContain('needs 1 task with the task-spec "ps", but only 0 exist');
    expect(cluster.add('g-ps', 5, { role: 'ps' }).running()).toEqual([]);
    expect(cluster.remove('g-ps').add('g-ps2', 3, { role: 'ps' }).running()).toEqual(['g-a', 'g-ps2']);
  });

  it('never leave a gang below its minimum, and every gang that fits alone gets its turn', async () => {
    const sizes = fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 1, maxLength: 3 });
    const gang = fc.record({ sizes, priority: fc.constantFrom(0, 10) });
    await fc.assert(
      fc.property(fc.array(gang, { minLength: 2, maxLength: 5 }), (gangs) => {
        const cluster = new Cluster(3, 3, 4);
        for (const [at, { sizes }] of gangs.entries()) cluster.group(`g${at}`, { minMember: sizes.length });
        const check = (): string[] => {
          const running = cluster.running();
          for (const [at, { sizes }] of gangs.entries())
            expect([0, sizes.length]).toContain(running.filter((name) => name.startsWith(`g${at}-`)).length);
          return running;
        };
        // The members of the gangs arrive in turns.
        for (const index of [0, 1, 2]) {
          for (const [at, { sizes, priority }] of gangs.entries())
            if (sizes[index]) cluster.add(`g${at}-${index}`, sizes[index], { priority });
          check();
        }
        for (const _turn of gangs) for (const name of check()) cluster.remove(name);
        expect(cluster.tasks.size).toBe(0);
      }),
      { numRuns: 60 },
    );
  });
});

describe('a running gang', () => {
  const started = () => {
    const cluster = new Cluster(3).group('g', { minMember: 3 }).add('g-a', 1).add('g-b', 1).add('g-c', 1);
    expect(cluster.running()).toHaveLength(3);
    return cluster;
  };

  it('gets a replacement for a member that failed', () => {
    expect(started().end('g-a', 'Failed').add('g-d', 1).running()).toEqual(['g-b', 'g-c', 'g-d']);
  });

  it('gets two replacements only together', () => {
    const cluster = started().remove('g-a').remove('g-b').add('g-d', 1);
    expect(cluster.running()).toEqual(['g-c']);
    expect(cluster.add('g-e', 1).running()).toHaveLength(3);
  });

  it('counts the members that have succeeded', () => {
    const cluster = started().end('g-a', 'Succeeded').end('g-b', 'Succeeded').add('g-d', 2).add('g-e', 2);
    expect(cluster.running()).toEqual(['g-c', 'g-d']);
  });

  it('is preempted as a whole, by the minimum that its PodGroup has now', () => {
    const urgent = taskOf('urgent', { requests: { cpu: '1' }, priority: 10 });
    expect(started().set(urgent).running()).toEqual(['urgent']);
    expect(started().group('g', { minMember: 2 }).set(urgent).running()).toHaveLength(3);
  });

  it('keeps a member that the preempting task may not preempt', () => {
    const cluster = new Cluster(3).group('g', { minMember: 3 });
    cluster.add('g-head', 1, { priority: 20 }).add('g-a', 1).add('g-b', 1).running();
    cluster.set(taskOf('urgent', { requests: { cpu: '1' }, priority: 10 }));
    expect(cluster.running()).toEqual(['g-head', 'urgent']);
  });
});

describe('a gang preempts', () => {
  const filled = () => {
    const cluster = new Cluster(4, 4);
    for (let at = 0; at < 8; at++)
      cluster.set(
        taskOf(`low${at}`, { requests: { cpu: '1' }, nodeName: `n${at % 2}`, priority: at < 6 ? 0 : 5 }),
      );
    return cluster.group('g', { minMember: 2 });
  };

  it('as much as its members need', () => {
    const cluster = filled().add('g-head', 1, { priority: 3 }).add('g-worker', 3, { priority: 3 });
    expect(cluster.running()).toEqual(['g-head', 'g-worker']);
    expect(cluster.evicted).toHaveLength(4);
  });

  it('nothing unless all members then fit, at the priority of the lowest', () => {
    const cluster = filled().add('g-head', 1, { priority: 3 }).add('g-worker', 4, { priority: 9 });
    expect(cluster.running()).toEqual([]);
    expect(cluster.evicted).toEqual([]);
  });
});

it('a gang of very different members that does not fit is tried only a few times', () => {
  let scans = 0;
  const counter = { name: 'Counter', preFilter: () => void scans++, filter: () => {}, explain: () => [] };
  const profile = new Profile(
    [...new Profile().plugins, counter].map((plugin) => ({ plugin: plugin as Plugin })),
  );
  const core = new SchedulerCore({ clock: { monotonicMs: () => 0 }, profile });
  core.set(podGroupSupport(volcano, 'On'));
  core.set(podGroupOf(volcano, 'g', { minMember: 300 }));
  for (let at = 0; at < 16; at++)
    core.set(
      nodeOf(`n${at}`, {
        ...sized(400, { pods: '400' }),
        labels: { 'topology.kubernetes.io/rack': `r${at}` },
      }),
    );
  for (let at = 0; at < 300; at++) {
    const nodeSelector = at === 299 ? { on: 'no node' } : undefined;
    core.set(memberOf(volcano, `g-${at}`, { requests: { cpu: `${999 - at}m` }, nodeSelector }));
  }
  expect(core.decide(500).refused).toHaveLength(300);
  expect(scans).toBeGreaterThanOrEqual(300);
  expect(scans).toBeLessThan(3 * 300);
});

describe('a member waits', () => {
  it('for its PodGroup, which must be in its own namespace and API', () => {
    const cluster = new Cluster(4).group('other/g', { minMember: 1 }).add('g-a', 1);
    cluster.core.set(podGroupOf(coscheduling, 'g', { minMember: 1 }));
    expect(cluster.running()).toEqual([]);
    expect(cluster.reasons.get('g-a')).toMatch(/^WaitingForPodGroup: PodGroup "g" \(.*\) not found/);
    cluster.group('g', { minMember: 2 }).add('g-b', 1, { namespace: 'other' });
    expect(cluster.running()).toEqual(['g-b']);
    expect(cluster.group('g', {}).running()).toEqual(['g-a', 'g-b']);
  });

  it('for gated members only if the gang needs them', () => {
    const cluster = new Cluster(4).group('g', { minMember: 2 });
    cluster.add('g-a', 1).add('g-b', 1, { schedulingGates: [{ name: 'later' }] });
    expect(cluster.running()).toEqual([]);
    expect(cluster.reasons.get('g-a')).toContain('only 1 exists, not counting 1 with scheduling gates');
    expect(cluster.add('g-c', 1).running()).toEqual(['g-a', 'g-c']);
  });

  it.each([
    [{ minMember: 2 ** 31 }, 'minMember is 2147483648, but the maximum is 500'],
    [{ minMember: '3' }, 'minMember must be a whole number'],
    [{ minMember: -1 }, 'minMember must be a whole number'],
    [{ minTaskMember: ['a'] }, 'minTaskMember must map'],
    [{ minTaskMember: Object.fromEntries(Array.from({ length: 501 }, (_, at) => [at, 0])) }, 'minTaskMember'],
    [{ minResources: { cpu: { value: 1 } } }, 'minResources must map'],
    [{ minResources: { cpu: '9'.repeat(1000) } }, 'minResources must map'],
    [{ minResources: { cpu: '1e18' } }, '(minResources)'],
  ])('with an explanation if its PodGroup is absurd, and delays no other task (%#)', (spec, message) => {
    const cluster = new Cluster(4).group('g', spec).add('g-a', 1).set(taskOf('other'));
    expect(cluster.running()).toEqual(['other']);
    expect(cluster.reasons.get('g-a')).toContain(message);
  });
});

describe('minResources', () => {
  const spark = { minMember: 1, minResources: { cpu: '4' } };

  it('starts only as many drivers as leave room for their executors', () => {
    const cluster = new Cluster(3, 3)
      .group('a', spark)
      .group('b', spark)
      .add('a-driver', 1)
      .add('b-driver', 1);
    expect(cluster.running()).toEqual(['a-driver']);
    expect(cluster.reasons.get('b-driver')).toBe(
      'WaitingForResources: PodGroup "b" needs 4 cpu (minResources), but the cluster has 5 available, and other PodGroups of the namespace have yet to use 3',
    );
    expect(cluster.add('a-executor', 3).running()).toEqual(['a-driver', 'a-executor']);
    expect(cluster.remove('a-executor').end('a-driver', 'Succeeded').running()).toEqual(['b-driver']);
  });

  it('of a running PodGroup does not hold back other namespaces', () => {
    const cluster = new Cluster(6).group('other/a', spark).add('a-driver', 1, { namespace: 'other' });
    cluster.running();
    cluster.group('other/a', { minResources: { cpu: '1000' } }).group('b', spark);
    expect(cluster.add('b-driver', 1).running()).toEqual(['a-driver', 'b-driver']);
  });

  it('counts what can be preempted, and what a node pool can add', () => {
    const busy = new Cluster(4)
      .set(taskOf('low', { requests: { cpu: '3' }, nodeName: 'n0' }))
      .group('a', spark);
    expect(busy.add('a-driver', 1, { priority: 5 }).running()).toEqual(['a-driver']);
    const small = new Cluster(2).group('a', spark);
    const spec = { max: 1, template: { cpu: '2', memory: '1Gi', taints: [] } };
    small.core.set({ ...NodePool, metadata: { name: 'spare' }, spec, status: { nodes: 0 } } as KubeObject);
    expect(small.add('a-driver', 1).running()).toEqual(['a-driver']);
  });
});

it('the autoscaler adds machines for a whole gang, and none for an incomplete one', () => {
  const cluster = new AutoscaledCluster(poolOf('big'));
  cluster.fork.set(podGroupSupport(volcano, 'On'));
  cluster.fork.set(podGroupOf(volcano, 'g', { minMember: 3 }));
  const member = (name: string, cpu: string) => memberOf(volcano, name, { requests: { cpu } });
  cluster.wait(member('g-head', '1'), member('g-w0', '3'));
  expect(cluster.wanted()).toEqual({ big: 0 });
  cluster.wait(member('g-w1', '3'));
  expect(cluster.wanted(10_000)).toEqual({ big: 2 });
  // Gangs that can never fit do not hide those behind them.
  for (const name of 'abcde') {
    cluster.fork.set(podGroupOf(volcano, name, { minMember: 2 }));
    cluster.wait(member(`${name}-head`, '1'), member(`${name}-worker`, '100'));
  }
  cluster.fork.set(podGroupOf(volcano, 'z', { minMember: 1 }));
  cluster.wait(member('z-only', '4'));
  expect(cluster.wanted(10_000)).toEqual({ big: 3 });
});

it('`gantry why` suggests only changes that help the whole gang', () => {
  const members = ['1', '3', '3'].map((cpu, at) => memberOf(volcano, `g-${at}`, { requests: { cpu } }));
  const podGroups = [podGroupSupport(volcano, 'On'), podGroupOf(volcano, 'g', { minMember: 3 })];
  const answer = whyGangPending({ nodes: [nodeOf('n0')], tasks: members, podGroups }, members[0]!, members);
  const texts = answer.fits ? [] : answer.counterfactuals.map(({ text }) => text);
  expect(texts).toEqual([expect.stringContaining('like n0')]);
});
