/** Tests how the scheduler accounts for reservation units. */
import { describe, expect, it } from 'vitest';
import { schedulingTask } from '../../../scheduler/core/snapshot/scheduling-task.ts';
import { CoreCluster, taskOf } from '../core-cluster.ts';

const uses = { labels: { 'gantry.dev/reservation': 'night' } };
const unit = { reservation: 'night', requests: { cpu: '3' } };

describe('a reservation unit', () => {
  it('is available only to tasks with its label in its namespace', () => {
    const cell = new CoreCluster({ n1: {} }).run('unit', 'n1', unit);
    expect(cell.answer({ requests: { cpu: '2' } })).toContain('insufficient cpu');
    expect(cell.answer({ requests: { cpu: '2' }, ...uses })).toBe('n1');
    expect(cell.answer({ requests: { cpu: '2' }, ...uses, namespace: 'other' })).toContain(
      'insufficient cpu',
    );
  });

  it('is preferred to unreserved capacity', () => {
    const cell = new CoreCluster({ n1: {}, n2: {}, n3: {} }).run('full', 'n1', { requests: { cpu: '2' } });
    cell.run('unit', 'n3', unit);
    expect(cell.answer({ requests: { cpu: '2' } })).toBe('n1');
    expect(cell.answer({ requests: { cpu: '2' }, ...uses })).toBe('n3');
  });

  it('is counted once, in whatever order it and its tasks are added and removed', () => {
    const cell = new CoreCluster({ n1: {} });
    const free = () => cell.state.snapshot.resource('cpu')?.free[0];
    cell.run('guest', 'n1', { requests: { cpu: '1' }, unit: 'unit', ...uses });
    expect(free()).toBe(3000);
    cell.run('unit', 'n1', unit);
    expect(free()).toBe(1000);
    cell.state.removeTask('uid-of-guest');
    expect(free()).toBe(1000);
    const next = schedulingTask(taskOf('next', { requests: { cpu: '3' }, ...uses }));
    cell.state.assume(next, 'n1');
    expect(free()).toBe(1000);
    cell.state.removeTask('uid-of-unit');
    expect(free()).toBe(1000);
    cell.state.forget(next.uid);
    expect(free()).toBe(4000);
  });

  it('frees only its unused capacity when it is preempted', () => {
    const cell = new CoreCluster({ n1: {} }).run('unit', 'n1', unit);
    cell.run('guest', 'n1', { requests: { cpu: '1' }, unit: 'unit', ...uses });
    const freed = Object.fromEntries(
      cell.state.residents.on(0).map(({ key, requests }) => [key, requests['cpu'] ?? 0]),
    );
    expect(freed).toEqual({ 'default/unit': 2000, 'default/guest': 0 });
  });
});
