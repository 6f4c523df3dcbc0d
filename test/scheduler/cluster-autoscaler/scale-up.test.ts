/**
 * Tests scale-up: the autoscaler provisions the cheapest machines on which the scheduler core would place the
 * pending tasks.
 */
import { describe, expect, it } from 'vitest';
import { AutoscaledCluster, batchTaskOf, poolOf } from './pools.ts';

const many = (count: number, name: string, words = {}) =>
  Array.from({ length: count }, (_, at) => batchTaskOf(`${name}${at}`, words));

describe('a pool scales up', () => {
  it('by as many machines as the pending tasks fill', () => {
    const cluster = new AutoscaledCluster(poolOf('big'));
    cluster.wait(...many(9, 't'));
    expect(cluster.wanted()).toEqual({ big: 3 });
  });

  it('only for tasks that fit neither an existing node nor a machine being provisioned', () => {
    const cluster = new AutoscaledCluster(poolOf('big'));
    cluster.addNode('big');
    cluster.wait(...many(5, 't'));
    expect(cluster.wanted()).toEqual({ big: 2 });
    expect(cluster.wanted(10_000)).toEqual({ big: 2 });
    cluster.wait(...many(3, 'more'));
    expect(cluster.wanted(10_000)).toEqual({ big: 2 });
    cluster.wait(...many(1, 'one-more'));
    expect(cluster.wanted(10_000)).toEqual({ big: 3 });
  });

  it.each([
    [{ priority: 0 }, 1],
    [{ priority: 1000, priorityClassName: 'important' }, 1],
    [{ priority: 0, priorityClassName: 'best-effort' }, 0],
    [{ priority: -1, priorityClassName: 'filler' }, 0],
  ])('for a task with %j by %d', (rank, machines) => {
    const cluster = new AutoscaledCluster(poolOf('big'));
    cluster.wait(batchTaskOf('t', rank));
    expect(cluster.wanted()).toEqual({ big: machines });
  });

  it('never beyond its max', () => {
    const cluster = new AutoscaledCluster(poolOf('big', { max: 2 }));
    cluster.wait(...many(40, 't'));
    const { decisions, served, unserved } = cluster.look();
    expect(decisions.get('big')?.wanted).toBe(2);
    expect(served.size).toBe(8);
    expect(unserved.size).toBe(32);
  });

  it('to its min and warm counts even without pending tasks', () => {
    const cluster = new AutoscaledCluster(poolOf('big', { min: 2 }), poolOf('reserve', { warm: 3 }));
    expect(cluster.wanted()).toEqual({ big: 2, reserve: 3 });
    expect(cluster.wanted(10_000)).toEqual({ big: 2, reserve: 3 });
  });

  it('with the cheapest mix of machines for all pending tasks', () => {
    const small = poolOf('small', { cpu: 4, cost: 4 });
    const large = poolOf('large', { cpu: 16, cost: 14 });
    const cluster = new AutoscaledCluster(small, large);
    cluster.wait(...many(18, 't'));
    expect(cluster.wanted()).toEqual({ small: 1, large: 1 });
  });

  it('by one larger machine rather than two smaller ones', () => {
    const cluster = new AutoscaledCluster(
      poolOf('a', { cpu: 16, cost: 16 }),
      poolOf('b', { cpu: 20, cost: 20 }),
    );
    cluster.wait(...many(17, 't'));
    expect(cluster.wanted()).toEqual({ a: 0, b: 1 });
  });

  it("only if its machines match the tasks' selectors, tolerations and sizes", () => {
    const taints = [{ key: 'gpu', effect: 'NoSchedule' as const }];
    const cluster = new AutoscaledCluster(
      poolOf('cheap', { cost: 0.1, taints }),
      poolOf('tiny', { cost: 0.1, cpu: 1 }),
      poolOf('dear', { cost: 5, labels: { disk: 'ssd' } }),
    );
    cluster.wait(
      batchTaskOf('t', { requests: { cpu: '2' } }),
      batchTaskOf('s', { nodeSelector: { disk: 'ssd' } }),
    );
    expect(cluster.wanted()).toEqual({ cheap: 0, tiny: 0, dear: 1 });
  });

  it('for a whole gang, or not at all', () => {
    const gang = { job: 'mpi', gang: { minMember: 6 }, requests: { cpu: '3' } };
    const cluster = new AutoscaledCluster(poolOf('big', { max: 5 }));
    cluster.addNode('big');
    cluster.wait(...many(6, 'm', gang));
    const { decisions, unserved } = cluster.look();
    expect(decisions.get('big')?.wanted).toBe(1);
    expect([...unserved.values()][0]).toMatch(/the gang needs 6 tasks scheduled together/);
    cluster.pools[0]!.max = 6;
    expect(cluster.wanted()).toEqual({ big: 6 });
  });

  it('in the cheapest zone that can hold a single-zone gang', () => {
    const zone = (name: string) => ({ 'topology.kubernetes.io/zone': name });
    const gang = {
      job: 'mpi',
      gang: { minMember: 4, topologyKey: 'topology.kubernetes.io/zone' },
      requests: { cpu: '3' },
    };
    const cluster = new AutoscaledCluster(
      poolOf('a', { labels: zone('a'), cost: 1, max: 3 }),
      poolOf('b', { labels: zone('b'), cost: 3 }),
      poolOf('c', { labels: zone('c'), cost: 2 }),
    );
    cluster.wait(...many(4, 'm', gang));
    expect(cluster.wanted()).toEqual({ a: 0, b: 0, c: 4 });
  });

  it('in each zone for topology spread, and by one machine per task for anti-affinity', () => {
    const zone = (name: string) => ({ 'topology.kubernetes.io/zone': name });
    const labels = { app: 'web' };
    const labelSelector = { matchLabels: labels };
    const spread = {
      labels,
      topologySpreadConstraints: [
        {
          maxSkew: 1,
          topologyKey: 'topology.kubernetes.io/zone',
          whenUnsatisfiable: 'DoNotSchedule' as const,
          labelSelector,
        },
      ],
    };
    const cluster = new AutoscaledCluster(
      ...['a', 'b', 'c'].map((name, at) => poolOf(name, { labels: zone(name), cost: at + 1 })),
    );
    cluster.wait(...many(24, 'web', spread));
    expect(cluster.wanted()).toEqual({ a: 2, b: 2, c: 2 });

    const apart = {
      labels,
      affinity: {
        podAntiAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: [
            { topologyKey: 'kubernetes.io/hostname', labelSelector },
          ],
        },
      },
    };
    const other = new AutoscaledCluster(poolOf('big'));
    other.wait(...many(30, 'web', apart));
    expect(other.wanted()).toEqual({ big: 30 });
  });

  it('only for tasks that fit its machines, and reports the others as unserved', () => {
    const cluster = new AutoscaledCluster(poolOf('big'));
    cluster.wait(batchTaskOf('huge', { requests: { cpu: '5' } }), batchTaskOf('t'));
    const { decisions, unserved } = cluster.look();
    expect(decisions.get('big')?.wanted).toBe(1);
    expect([...unserved.keys()]).toEqual(['uid-of-huge']);
  });

  it('only once for a task that the real machines turn out to be too small for', () => {
    const cluster = new AutoscaledCluster(poolOf('big'));
    cluster.wait(batchTaskOf('t', { requests: { cpu: '4' } }));
    expect(cluster.wanted()).toEqual({ big: 1 });
    cluster.addNode('big', 'big-0', { allocatable: { cpu: '3800m', memory: '7Gi', pods: '110' } });
    expect(cluster.wanted(10_000)).toEqual({ big: 1 });
  });

  it('in place of a cheaper pool whose machines never arrive, which is retried later', () => {
    const cluster = new AutoscaledCluster(poolOf('cheap'), poolOf('dear', { cost: 9 }));
    cluster.wait(batchTaskOf('t'));
    expect(cluster.wanted()).toEqual({ cheap: 1, dear: 0 });
    expect(cluster.wanted(299_000)).toEqual({ cheap: 1, dear: 0 });
    expect(cluster.wanted(2_000)).toEqual({ cheap: 0, dear: 1 });
    cluster.addNode('dear');
    cluster.run(batchTaskOf('t'), 'dear-0');
    cluster.wait(...many(4, 'u'));
    expect(cluster.wanted(10_000)).toEqual({ cheap: 0, dear: 2 });
    cluster.addNode('dear');
    for (const task of many(4, 'u')) cluster.run(task, 'dear-1');
    cluster.wait(...many(4, 'v'));
    expect(cluster.wanted(300_000)).toEqual({ cheap: 1, dear: 2 });
  });

  it('immediately in place of a cheaper pool whose provider is out of stock', () => {
    const cluster = new AutoscaledCluster(poolOf('cheap'), poolOf('dear', { cost: 9 }));
    cluster.wait(batchTaskOf('t'));
    expect(cluster.wanted()).toEqual({ cheap: 1, dear: 0 });
    cluster.pools[0]!.outage = 'out of stock';
    expect(cluster.wanted(1_000)).toEqual({ cheap: 0, dear: 1 });
  });

  it('despite provider failures and timeouts if it is the only pool', () => {
    const cluster = new AutoscaledCluster(poolOf('only'));
    cluster.wait(batchTaskOf('t'));
    expect(cluster.wanted()).toEqual({ only: 1 });
    cluster.pools[0]!.outage = 'out of stock';
    expect(cluster.wanted(1_000)).toEqual({ only: 1 });
    expect(cluster.look(1_000).decisions.get('only')).toEqual({ wanted: 1, leaving: [] });
    expect(cluster.wanted(301_000)).toEqual({ only: 1 });
    cluster.waiting.clear();
    expect(cluster.wanted(301_000)).toEqual({ only: 0 });
  });

  it('while failing only for tasks that no other pool can run', () => {
    const cluster = new AutoscaledCluster(poolOf('large', { cpu: 16, min: 1 }), poolOf('small', { cost: 9 }));
    cluster.wait(batchTaskOf('huge', { requests: { cpu: '8' } }));
    expect(cluster.wanted()).toEqual({ large: 1, small: 0 });
    cluster.pools[0]!.outage = 'out of stock';
    expect(cluster.wanted(1_000)).toEqual({ large: 1, small: 0 });
    cluster.wait(batchTaskOf('t'));
    expect([...cluster.look(1_000).served]).toEqual([
      ['uid-of-t', 'small'],
      ['uid-of-huge', 'large'],
    ]);
  });

  it('again as the cheapest choice as soon as one of its overdue machines joins', () => {
    const cluster = new AutoscaledCluster(poolOf('cheap', { min: 1 }), poolOf('dear', { cost: 9 }));
    cluster.look();
    expect(cluster.wanted(301_000)).toEqual({ cheap: 1, dear: 0 });
    cluster.addNode('cheap');
    cluster.wait(...many(8, 't'));
    expect(cluster.wanted(10_000)).toEqual({ cheap: 2, dear: 0 });
  });
});
