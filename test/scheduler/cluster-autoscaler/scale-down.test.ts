/**
 * Tests scale-down: a machine is removed after it has been unneeded for a while and the scheduler core has
 * shown that its tasks fit elsewhere.
 */
import { describe, expect, it } from 'vitest';
import { AutoscaledCluster, batchTaskOf, poolOf, serviceOf } from './pools.ts';

const minute = 60_000;

function cellOf(count: number, words = {}): AutoscaledCluster {
  const cell = new AutoscaledCluster(poolOf('big', words));
  for (let at = 0; at < count; at++) {
    cell.addNode('big');
    cell.nowMs += 1000;
  }
  return cell;
}

const leaving = (cell: AutoscaledCluster, afterMs = 0) => cell.decide(afterMs)['big']?.leaving;

describe('a pool scales down', () => {
  it('by machines that were idle long enough, the oldest first, down to its min', () => {
    const cell = cellOf(4, { min: 2 });
    expect(leaving(cell)).toEqual([]);
    expect(leaving(cell, minute - 1)).toEqual([]);
    expect(cell.decide(1)).toEqual({ big: { wanted: 2, leaving: ['big-0', 'big-1'] } });
    expect(cell.decide(minute)).toEqual({ big: { wanted: 2, leaving: ['big-0', 'big-1'] } });
    cell.removeNode('big-0');
    expect(cell.decide(minute)).toEqual({ big: { wanted: 2, leaving: ['big-1'] } });
  });

  it('but keeps its warm machines', () => {
    const cell = cellOf(4, { warm: 1 });
    leaving(cell);
    expect(cell.decide(minute)).toEqual({ big: { wanted: 1, leaving: ['big-0', 'big-1', 'big-2'] } });
  });

  it('in the domain with the most machines if balancedBy is set', () => {
    const cell = new AutoscaledCluster(poolOf('big', { balancedBy: 'zone', min: 2 }));
    for (const zone of ['a', 'b', 'b', 'b'])
      cell.addNode('big', undefined, { labels: { pool: 'big', zone } });
    leaving(cell);
    expect(leaving(cell, minute)).toEqual(['big-1', 'big-2']);
  });

  it('only after a machine has been unneeded for the whole idle period', () => {
    const cell = cellOf(1);
    leaving(cell);
    cell.run(batchTaskOf('t'), 'big-0');
    expect(leaving(cell, minute)).toEqual([]);
    cell.fork.remove(batchTaskOf('t'));
    expect(leaving(cell, 1)).toEqual([]);
    expect(leaving(cell, minute - 1)).toEqual([]);
    expect(leaving(cell, 1)).toEqual(['big-0']);
  });

  it('immediately with an idleAfter of 0, but keeps machines that run tasks', () => {
    const cell = cellOf(3, { idleAfterMs: 0 });
    cell.run(batchTaskOf('batch'), 'big-0');
    cell.wait(batchTaskOf('waits', { requests: { cpu: '4' } }));
    expect(leaving(cell)).toEqual(['big-2']);
  });

  it('but keeps a machine that a pending task is about to use', () => {
    const cell = cellOf(1);
    leaving(cell);
    cell.wait(batchTaskOf('t'));
    expect(leaving(cell, minute)).toEqual([]);
  });

  it('by a nearly idle machine whose services all fit elsewhere', () => {
    const cell = cellOf(3);
    for (const node of [0, 1, 2])
      cell.run(serviceOf(`web-${node}`, { requests: { cpu: '1500m' } }), `big-${node}`);
    leaving(cell);
    expect(cell.decide(minute)).toEqual({ big: { wanted: 2, leaving: ['big-0'] } });
    expect(leaving(cell, minute)).toEqual(['big-0']);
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
    const cell = cellOf(2);
    cell.run(batchTaskOf('full', { requests: { cpu: '2500m' } }), 'big-1');
    cell.run(task, 'big-0');
    leaving(cell);
    expect(leaving(cell, minute)).toEqual([]);
  });

  it('but keeps a nearly idle machine that was needed in the last ten minutes', () => {
    const cell = cellOf(2);
    cell.run(serviceOf('web', { requests: { cpu: '1' } }), 'big-0');
    cell.run(serviceOf('api', { requests: { cpu: '1' } }), 'big-1');
    cell.run(serviceOf('peak', { requests: { cpu: '3' } }), 'big-1');
    leaving(cell);
    cell.fork.remove(serviceOf('peak'));
    for (let minutes = 0; minutes < 9; minutes++) expect(leaving(cell, minute)).toEqual([]);
    leaving(cell, minute);
    expect(leaving(cell, minute)).toHaveLength(1);
  });

  it('but moves services next to batch tasks only from a nearly empty machine', () => {
    const cell = cellOf(3);
    cell.run(batchTaskOf('t'), 'big-0');
    cell.run(serviceOf('web', { requests: { cpu: '2' } }), 'big-1');
    leaving(cell);
    expect(leaving(cell, minute)).toEqual(['big-2']);
    cell.fork.remove(serviceOf('web', { requests: { cpu: '2' } }));
    cell.run(serviceOf('small', { requests: { cpu: '1' } }), 'big-1');
    for (let minutes = 0; minutes < 12; minutes++) leaving(cell, minute);
    expect(leaving(cell, minute)).toEqual(['big-2', 'big-1']);
  });

  it('but keeps a machine whose services fit only on one that is still being provisioned', () => {
    const cell = cellOf(1, { min: 1, max: 3 });
    cell.run(serviceOf('web', { requests: { cpu: '3' } }), 'big-0');
    cell.wait(batchTaskOf('t', { requests: { cpu: '2' } }));
    expect(cell.decide()).toEqual({ big: { wanted: 2, leaving: [] } });
    cell.waiting.clear();
    expect(cell.decide(10_000)).toEqual({ big: { wanted: 2, leaving: [] } });
    expect(cell.decide(minute)).toEqual({ big: { wanted: 2, leaving: [] } });
  });

  it('within the disruption budgets of jobs', () => {
    const cell = cellOf(3);
    const job = {
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { namespace: 'default', name: 'web' },
      spec: { type: 'Service', replicas: 3, disruption: { maxUnavailable: 0 } },
      status: {},
    };
    cell.fork.set(job);
    for (const node of [0, 1, 2]) cell.run(serviceOf(`web-${node}`, { job: 'web' }), `big-${node}`);
    leaving(cell);
    expect(leaving(cell, minute)).toEqual([]);
    cell.fork.set({ ...job, spec: { ...job.spec, disruption: { maxUnavailable: 1 } } } as typeof job);
    leaving(cell);
    expect(leaving(cell, minute)).toHaveLength(1);
  });

  it('but not by a machine whose pod has no PriorityClass and fits nowhere else', () => {
    const cell = cellOf(1);
    cell.run(serviceOf('web', { priority: 0 }), 'big-0');
    leaving(cell);
    expect(leaving(cell, minute)).toEqual([]);
  });

  it('by machines that run only DaemonSet or best-effort tasks', () => {
    const cell = cellOf(2);
    const matchFields = [{ key: 'metadata.name' as const, operator: 'In' as const, values: ['big-0'] }];
    const required = { nodeSelectorTerms: [{ matchFields }] };
    const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: required } };
    cell.run(serviceOf('agent', { affinity }), 'big-0');
    cell.run(batchTaskOf('scraps', { priority: 0, priorityClassName: 'best-effort' }), 'big-1');
    leaving(cell);
    expect(leaving(cell, minute)).toEqual(['big-0', 'big-1']);
  });
});
