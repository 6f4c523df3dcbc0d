/**
 * Tests scale-down: a machine is removed after it has been unneeded for a while and the scheduler core has
 * shown that its tasks fit elsewhere.
 */
import { describe, expect, it } from 'vitest';
import { AutoscaledCluster, batchTaskOf, poolOf, serviceOf } from './pools.ts';

const minute = 60_000;

function clusterOf(count: number, words = {}): AutoscaledCluster {
  const cluster = new AutoscaledCluster(poolOf('big', words));
  for (let at = 0; at < count; at++) {
    cluster.addNode('big');
    cluster.nowMs += 1000;
  }
  return cluster;
}

const leaving = (cluster: AutoscaledCluster, afterMs = 0) => cluster.decide(afterMs)['big']?.leaving;

describe('a pool scales down', () => {
  it('by machines that were idle long enough, the oldest first, down to its min', () => {
    const cluster = clusterOf(4, { min: 2 });
    expect(leaving(cluster)).toEqual([]);
    expect(leaving(cluster, minute - 1)).toEqual([]);
    expect(cluster.decide(1)).toEqual({ big: { wanted: 2, leaving: ['big-0', 'big-1'] } });
    expect(cluster.decide(minute)).toEqual({ big: { wanted: 2, leaving: ['big-0', 'big-1'] } });
    cluster.removeNode('big-0');
    expect(cluster.decide(minute)).toEqual({ big: { wanted: 2, leaving: ['big-1'] } });
  });

  it('but keeps its warm machines', () => {
    const cluster = clusterOf(4, { warm: 1 });
    leaving(cluster);
    expect(cluster.decide(minute)).toEqual({ big: { wanted: 1, leaving: ['big-0', 'big-1', 'big-2'] } });
  });

  it('in the domain with the most machines if balancedBy is set', () => {
    const cluster = new AutoscaledCluster(poolOf('big', { balancedBy: 'zone', min: 2 }));
    for (const zone of ['a', 'b', 'b', 'b'])
      cluster.addNode('big', undefined, { labels: { pool: 'big', zone } });
    leaving(cluster);
    expect(leaving(cluster, minute)).toEqual(['big-1', 'big-2']);
  });

  it('only after a machine has been unneeded for the whole idle period', () => {
    const cluster = clusterOf(1);
    leaving(cluster);
    cluster.run(batchTaskOf('t'), 'big-0');
    expect(leaving(cluster, minute)).toEqual([]);
    cluster.fork.remove(batchTaskOf('t'));
    expect(leaving(cluster, 1)).toEqual([]);
    expect(leaving(cluster, minute - 1)).toEqual([]);
    expect(leaving(cluster, 1)).toEqual(['big-0']);
  });

  it('immediately with an idleAfter of 0, but keeps machines that run tasks', () => {
    const cluster = clusterOf(3, { idleAfterMs: 0 });
    cluster.run(batchTaskOf('batch'), 'big-0');
    cluster.wait(batchTaskOf('waits', { requests: { cpu: '4' } }));
    expect(leaving(cluster)).toEqual(['big-2']);
  });

  it('but keeps a machine that a pending task is about to use', () => {
    const cluster = clusterOf(1);
    leaving(cluster);
    cluster.wait(batchTaskOf('t'));
    expect(leaving(cluster, minute)).toEqual([]);
  });

  it('by a nearly idle machine whose services all fit elsewhere', () => {
    const cluster = clusterOf(3);
    for (const node of [0, 1, 2])
      cluster.run(serviceOf(`web-${node}`, { requests: { cpu: '1500m' } }), `big-${node}`);
    leaving(cluster);
    expect(cluster.decide(minute)).toEqual({ big: { wanted: 2, leaving: ['big-0'] } });
    expect(leaving(cluster, minute)).toEqual(['big-0']);
  });

  it.each([
    ['work that would be lost', batchTaskOf('t')],
    ['a member of a gang', serviceOf('t', { job: 'mpi', gang: { minMember: 1 } })],
    ['a unit of a reservation', serviceOf('t', { reservation: 'night' })],
    ['a task too large for the others', serviceOf('t', { requests: { cpu: '2' } })],
    [
      'a task with the do-not-disrupt annotation',
      {
        ...serviceOf('t'),
        metadata: { ...serviceOf('t').metadata, annotations: { 'karpenter.sh/do-not-disrupt': 'true' } },
      },
    ],
  ])('but keeps a machine that runs %s', (_what, task) => {
    const cluster = clusterOf(2);
    cluster.run(batchTaskOf('full', { requests: { cpu: '2500m' } }), 'big-1');
    cluster.run(task, 'big-0');
    leaving(cluster);
    expect(leaving(cluster, minute)).toEqual([]);
  });

  it('but keeps a nearly idle machine that was needed in the last ten minutes', () => {
    const cluster = clusterOf(2);
    cluster.run(serviceOf('web', { requests: { cpu: '1' } }), 'big-0');
    cluster.run(serviceOf('api', { requests: { cpu: '1' } }), 'big-1');
    cluster.run(serviceOf('peak', { requests: { cpu: '3' } }), 'big-1');
    leaving(cluster);
    cluster.fork.remove(serviceOf('peak'));
    for (let minutes = 0; minutes < 9; minutes++) expect(leaving(cluster, minute)).toEqual([]);
    leaving(cluster, minute);
    expect(leaving(cluster, minute)).toHaveLength(1);
  });

  it('but moves services next to batch tasks only from a nearly empty machine', () => {
    const cluster = clusterOf(3);
    cluster.run(batchTaskOf('t'), 'big-0');
    cluster.run(serviceOf('web', { requests: { cpu: '2' } }), 'big-1');
    leaving(cluster);
    expect(leaving(cluster, minute)).toEqual(['big-2']);
    cluster.fork.remove(serviceOf('web', { requests: { cpu: '2' } }));
    cluster.run(serviceOf('small', { requests: { cpu: '1' } }), 'big-1');
    for (let minutes = 0; minutes < 12; minutes++) leaving(cluster, minute);
    expect(leaving(cluster, minute)).toEqual(['big-2', 'big-1']);
  });

  it('but keeps a machine whose services fit only on one that is still being provisioned', () => {
    const cluster = clusterOf(1, { min: 1, max: 3 });
    cluster.run(serviceOf('web', { requests: { cpu: '3' } }), 'big-0');
    cluster.wait(batchTaskOf('t', { requests: { cpu: '2' } }));
    expect(cluster.decide()).toEqual({ big: { wanted: 2, leaving: [] } });
    cluster.waiting.clear();
    expect(cluster.decide(10_000)).toEqual({ big: { wanted: 2, leaving: [] } });
    expect(cluster.decide(minute)).toEqual({ big: { wanted: 2, leaving: [] } });
  });

  it('within the disruption budgets of jobs', () => {
    const cluster = clusterOf(3);
    const job = {
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { namespace: 'default', name: 'web' },
      spec: { type: 'Service', replicas: 3, disruption: { maxUnavailable: 0 } },
      status: {},
    };
    cluster.fork.set(job);
    for (const node of [0, 1, 2]) cluster.run(serviceOf(`web-${node}`, { job: 'web' }), `big-${node}`);
    leaving(cluster);
    expect(leaving(cluster, minute)).toEqual([]);
    cluster.fork.set({ ...job, spec: { ...job.spec, disruption: { maxUnavailable: 1 } } } as typeof job);
    leaving(cluster);
    expect(leaving(cluster, minute)).toHaveLength(1);
  });

  it('but not by a machine whose pod has no PriorityClass and fits nowhere else', () => {
    const cluster = clusterOf(1);
    cluster.run(serviceOf('web', { priority: 0 }), 'big-0');
    leaving(cluster);
    expect(leaving(cluster, minute)).toEqual([]);
  });

  it('by machines that run only DaemonSet or best-effort tasks', () => {
    const cluster = clusterOf(2);
    const matchFields = [{ key: 'metadata.name' as const, operator: 'In' as const, values: ['big-0'] }];
    const required = { nodeSelectorTerms: [{ matchFields }] };
    const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: required } };
    cluster.run(serviceOf('agent', { affinity }), 'big-0');
    cluster.run(batchTaskOf('scraps', { priority: 0, priorityClassName: 'best-effort' }), 'big-1');
    leaving(cluster);
    expect(leaving(cluster, minute)).toEqual(['big-0', 'big-1']);
  });
});
