/** Tests how the scheduler accounts for reservation units. */
import { describe, expect, it } from 'vitest';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, taskOf } from '../core-cluster.ts';

const uses = { labels: { 'gantry.dev/reservation': 'night' } };
const unit = { reservation: 'night', requests: { cpu: '3' } };

describe('a reservation unit', () => {
  it('is available only to tasks with its label in its namespace', () => {
    const cluster = new CoreCluster({ n1: {} }).run('unit', 'n1', unit);
    expect(cluster.answer({ requests: { cpu: '2' } })).toContain('insufficient cpu');
    expect(cluster.answer({ requests: { cpu: '2' }, ...uses })).toBe('n1');
    expect(cluster.answer({ requests: { cpu: '2' }, ...uses, namespace: 'other' })).toContain(
      'insufficient cpu',
    );
  });

  it('is preferred to unreserved capacity', () => {
    const cluster = new CoreCluster({ n1: {}, n2: {}, n3: {} }).run('full', 'n1', { requests: { cpu: '2' } });
    cluster.run('unit', 'n3', unit);
    expect(cluster.answer({ requests: { cpu: '2' } })).toBe('n1');
    expect(cluster.answer({ requests: { cpu: '2' }, ...uses })).toBe('n3');
  });

  it('is counted once, in whatever order it and its tasks are added and removed', () => {
    const cluster = new CoreCluster({ n1: {} });
    const free = () => cluster.state.snapshot.resource('cpu')?.free[0];
    cluster.run('guest', 'n1', { requests: { cpu: '1' }, unit: 'unit', ...uses });
    expect(free()).toBe(3000);
    cluster.run('unit', 'n1', unit);
    expect(free()).toBe(1000);
    cluster.state.removeTask('uid-of-guest');
    expect(free()).toBe(1000);
    const next = schedulingTask(taskOf('next', { requests: { cpu: '3' }, ...uses }));
    cluster.state.assume(next, 'n1');
    expect(free()).toBe(1000);
    cluster.state.removeTask('uid-of-unit');
    expect(free()).toBe(1000);
    cluster.state.forget(next.uid);
    expect(free()).toBe(4000);
  });

  it('frees only its unused capacity when it is preempted', () => {
    const cluster = new CoreCluster({ n1: {} }).run('unit', 'n1', unit);
    cluster.run('guest', 'n1', { requests: { cpu: '1' }, unit: 'unit', ...uses });
    const freed = Object.fromEntries(
      cluster.state.residents.on(0).map(({ key, requests }) => [key, requests['cpu'] ?? 0]),
    );
    expect(freed).toEqual({ 'default/unit': 2000, 'default/guest': 0 });
  });
});
