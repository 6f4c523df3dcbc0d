/**
 * Tests inter-task affinity and anti-affinity. The cases are adapted from kube-scheduler 1.20
 * (pkg/scheduler/framework/plugins/interpodaffinity, filtering_test.go and scoring_test.go).
 */
import { describe, expect, it } from 'vitest';
import type { Task } from '../../../../api/kinds/resources.ts';
import { mayBecomeSchedulable } from '../../../../scheduler/core/hints.ts';
import { feasible } from '../../../../scheduler/core/plugin.ts';
import { interTaskAffinity } from '../../../../scheduler/core/plugins/inter-task-affinity.ts';
import { schedulingTask } from '../../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, type TestNodeOptions, type TestTaskOptions, taskOf } from '../../core-cluster.ts';

type Affinity = NonNullable<Task['spec']['affinity']>;
type Term = NonNullable<
  NonNullable<Affinity['podAffinity']>['requiredDuringSchedulingIgnoredDuringExecution']
>[number];
type Expression = NonNullable<NonNullable<Term['labelSelector']>['matchExpressions']>[number];

const one: Record<string, TestNodeOptions> = { machine1: { labels: { region: 'r1', zone: 'z11' } } };
const three: Record<string, TestNodeOptions> = {
  a: { labels: { region: 'China', az: 'az1' } },
  b: { labels: { region: 'China', az: 'az2' } },
  c: { labels: { region: 'India', az: 'az1' } },
};
const security = { service: 'securityscan' };

const is = (key: string, ...values: string[]): Expression => ({ key, operator: 'In', values });
const isNot = (key: string, ...values: string[]): Expression => ({ key, operator: 'NotIn', values });

function term(topologyKey: string, expressions: Expression[], words: Partial<Term> = {}): Term {
  return { topologyKey, labelSelector: { matchExpressions: expressions }, ...words };
}

function near(...terms: Term[]): TestTaskOptions {
  return { affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } } };
}

function far(...terms: Term[]): TestTaskOptions {
  return { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } } };
}

function prefer(field: 'podAffinity' | 'podAntiAffinity', ...terms: [number, Term][]): TestTaskOptions {
  const weighted = terms.map(([weight, podAffinityTerm]) => ({ weight, podAffinityTerm }));
  return { affinity: { [field]: { preferredDuringSchedulingIgnoredDuringExecution: weighted } } };
}

function admitted(cluster: CoreCluster, words: TestTaskOptions): string[] {
  const { snapshot } = cluster.state;
  const column = new Uint8Array(snapshot.size);
  const state = interTaskAffinity.preFilter(schedulingTask(taskOf('asked', words)), snapshot);
  if (state) interTaskAffinity.filter(state, snapshot, { column, mark: 1 });
  return snapshot.names.filter((_name, slot) => column[slot] === feasible);
}

function scores(cluster: CoreCluster, words: TestTaskOptions): Record<string, number> | undefined {
  const { snapshot } = cluster.state;
  const column = new Float64Array(snapshot.size);
  const task = schedulingTask(taskOf('asked', words));
  const state = interTaskAffinity.preScore(task, snapshot, new Uint8Array(snapshot.size));
  if (!state) return undefined;
  interTaskAffinity.score(state, snapshot, column);
  return Object.fromEntries(snapshot.names.map((name, slot) => [name, Math.floor(column[slot]!)]));
}

describe('required affinity on one node', () => {
  const there = (): CoreCluster => new CoreCluster(one).run('there', 'machine1', { labels: security });

  it.each<[string, TestTaskOptions, boolean]>([
    ['a selector that matches', near(term('region', [is('service', 'securityscan', 'value2')])), true],
    ['NotIn that matches', near(term('region', [isNot('service', 'securityscan3')])), true],
    [
      'another namespace',
      near(term('region', [is('service', 'securityscan')], { namespaces: ['DiffNameSpace'] })),
      false,
    ],
    ['a selector that does not match', near(term('region', [is('service', 'antivirusscan')])), false],
    [
      'several terms, all true of one task',
      near(term('region', [{ key: 'service', operator: 'Exists' }]), term('region', [isNot('wrong', 'v')])),
      true,
    ],
    [
      'several terms, one not true',
      near(term('region', [{ key: 'service', operator: 'Exists' }]), term('region', [is('wrong', 'v')])),
      false,
    ],
    ['a topology the node does not have', near(term('rack', [is('service', 'securityscan')])), false],
  ])('%s', (_name, words, fits) => {
    expect(admitted(there(), words)).toEqual(fits ? ['machine1'] : []);
  });

  it('a namespaceSelector finds tasks by the labels of their namespace', () => {
    const cluster = new CoreCluster(one).run('there', 'machine1', { labels: security, namespace: 'team-a' });
    const words = near(
      term('region', [is('service', 'securityscan')], { namespaceSelector: { matchLabels: { team: 'a' } } }),
    );
    expect(admitted(cluster, words)).toEqual([]);
    cluster.state.setNamespace('team-a', { team: 'a' });
    expect(admitted(cluster, words)).toEqual(['machine1']);
    expect(
      admitted(cluster, near(term('region', [is('service', 'securityscan')], { namespaceSelector: {} }))),
    ).toEqual(['machine1']);
  });

  it('the first task of a group with affinity to itself can be scheduled', () => {
    const words = { labels: { foo: 'bar' }, ...near(term('region', [is('foo', 'bar')])) };
    expect(admitted(new CoreCluster(one), words)).toEqual(['machine1']);
    expect(admitted(new CoreCluster({ bare: {} }), words)).toEqual([]);
    expect(admitted(new CoreCluster(one), { ...words, namespace: 'b', labels: {} })).toEqual([]);
  });

  it('later tasks of a group with affinity to itself must join the first', () => {
    const words = { labels: { foo: 'bar' }, ...near(term('region', [is('foo', 'bar')])) };
    const cluster = new CoreCluster(three).run('first', 'c', { labels: { foo: 'bar' } });
    expect(admitted(cluster, words)).toEqual(['c']);
  });
});

describe('required anti-affinity', () => {
  it('keeps the task out of the domains of matching tasks', () => {
    const cluster = new CoreCluster(three).run('there', 'a', { labels: security });
    expect(admitted(cluster, far(term('region', [is('service', 'securityscan')])))).toEqual(['c']);
    expect(admitted(cluster, far(term('az', [is('service', 'securityscan')])))).toEqual(['b']);
    expect(admitted(cluster, far(term('kubernetes.io/hostname', [is('service', 'securityscan')])))).toEqual([
      'b',
      'c',
    ]);
  });

  it('uses the current labels of tasks, not their original ones', () => {
    const apart = far(term('region', [is('service', 'securityscan')]));
    const cluster = new CoreCluster(three).run('there', 'a', { labels: security });
    expect(admitted(cluster, apart)).toEqual(['c']);
    cluster.run('there', 'a', { labels: { service: 'web' } });
    expect(admitted(cluster, apart)).toEqual(['a', 'b', 'c']);
  });

  it('requeues a rejected task when the node of a conflicting task is removed', () => {
    const apart = far(term('region', [is('service', 'securityscan')]));
    const cluster = new CoreCluster(three).run('there', 'a', { ...apart, labels: security });
    cluster.state.removeNode('a');
    const event = cluster.events.at(-1)!;
    expect(event.type).toBe('NodeRemoved');
    for (const words of [apart, { labels: security }]) {
      const task = schedulingTask(taskOf('waits', words));
      const refusedBy = new Set([interTaskAffinity.name]);
      expect(mayBecomeSchedulable(cluster.profile, cluster.state.snapshot, { event, task, refusedBy })).toBe(
        true,
      );
      expect(cluster.answer(words)).toBe('b');
    }
  });

  it('allows nodes without the topology label', () => {
    const cluster = new CoreCluster({ ...three, bare: {} }).run('there', 'a', { labels: security });
    expect(admitted(cluster, far(term('region', [is('service', 'securityscan')])))).toEqual(['c', 'bare']);
  });

  it("is symmetric: a running task's anti-affinity also excludes new tasks", () => {
    const cluster = new CoreCluster(three).run('there', 'a', far(term('region', [is('app', 'loud')])));
    expect(admitted(cluster, { labels: { app: 'loud' } })).toEqual(['c']);
    expect(admitted(cluster, { labels: { app: 'quiet' } })).toHaveLength(3);
    cluster.state.removeTask('uid-of-there');
    expect(admitted(cluster, { labels: { app: 'loud' } })).toHaveLength(3);
  });

  it('applies together with affinity', () => {
    const cluster = new CoreCluster(three)
      .run('one', 'a', { labels: security })
      .run('other', 'b', { labels: { app: 'loud' } });
    const words = {
      affinity: {
        ...near(term('region', [is('service', 'securityscan')])).affinity,
        ...far(term('kubernetes.io/hostname', [is('app', 'loud')])).affinity,
      },
    };
    expect(admitted(cluster, words)).toEqual(['a']);
  });

  it('matchLabelKeys and mismatchLabelKeys compare with the task itself', () => {
    const cluster = new CoreCluster(three).run('v1', 'a', {
      labels: { app: 'x', version: '1', tenant: 't1' },
    });
    const same = far(term('region', [is('app', 'x')], { matchLabelKeys: ['version'] }));
    expect(admitted(cluster, { ...same, labels: { app: 'x', version: '2' } })).toHaveLength(3);
    expect(admitted(cluster, { ...same, labels: { app: 'x', version: '1' } })).toEqual(['c']);
    const other = far(term('region', [is('app', 'x')], { mismatchLabelKeys: ['tenant'] }));
    expect(admitted(cluster, { ...other, labels: { tenant: 't1' } })).toHaveLength(3);
    expect(admitted(cluster, { ...other, labels: { tenant: 't2' } })).toEqual(['c']);
  });
});

describe('preferred affinity terms', () => {
  it('favor the domains of matching tasks', () => {
    const cluster = new CoreCluster(three).run('there', 'a', { labels: security });
    expect(
      scores(cluster, prefer('podAffinity', [5, term('region', [is('service', 'securityscan')])])),
    ).toEqual({
      a: 100,
      b: 100,
      c: 0,
    });
  });

  it('of anti-affinity penalize the domains of matching tasks', () => {
    const cluster = new CoreCluster(three).run('there', 'a', { labels: security });
    expect(
      scores(cluster, prefer('podAntiAffinity', [5, term('az', [is('service', 'securityscan')])])),
    ).toEqual({
      a: 0,
      b: 100,
      c: 0,
    });
  });

  it('of running tasks also score new tasks', () => {
    const cluster = new CoreCluster(three).run(
      'there',
      'c',
      prefer('podAffinity', [8, term('region', [is('app', 'x')])]),
    );
    expect(scores(cluster, { labels: { app: 'x' } })).toEqual({ a: 0, b: 0, c: 100 });
    expect(scores(cluster, { labels: { app: 'y' } })).toBeUndefined();
  });

  it('are joined by the required affinity of running tasks, with weight 1', () => {
    const cluster = new CoreCluster(three)
      .run('there', 'c', near(term('region', [is('app', 'x')])))
      .run('more', 'a', prefer('podAffinity', [2, term('region', [is('app', 'x')])]));
    expect(scores(cluster, { labels: { app: 'x' } })).toEqual({ a: 100, b: 100, c: 0 });
  });

  it('of affinity and anti-affinity are summed', () => {
    const cluster = new CoreCluster(three)
      .run('s', 'a', { labels: security })
      .run('l', 'b', { labels: { app: 'loud' } });
    const words: TestTaskOptions = {
      affinity: {
        ...prefer('podAffinity', [8, term('region', [is('service', 'securityscan')])]).affinity,
        ...prefer('podAntiAffinity', [4, term('kubernetes.io/hostname', [is('app', 'loud')])]).affinity,
      },
    };
    expect(scores(cluster, words)).toEqual({ a: 100, b: 50, c: 0 });
  });
});

describe('unsatisfiable affinity', () => {
  it('affinity and anti-affinity to the same tasks are both reported', () => {
    const cluster = new CoreCluster(three).run('there', 'a', { labels: security });
    const terms = term('region', [is('service', 'securityscan')]);
    expect(cluster.answer({ affinity: { ...near(terms).affinity, ...far(terms).affinity } })).toBe(
      '0/3 nodes are available: 2 violating pod anti-affinity (topologyKey region), 1 not matching pod affinity (topologyKey region)',
    );
  });

  it('a rejection by the anti-affinity of running tasks is reported as such', () => {
    const cluster = new CoreCluster(one).run('there', 'machine1', far(term('region', [is('app', 'x')])));
    expect(cluster.answer({ labels: { app: 'x' } })).toBe(
      '0/1 nodes are available: 1 violating the pod anti-affinity of existing tasks (topologyKey region)',
    );
  });
});
