/**
 * Tests the scheduling queue on a virtual clock. The cases shared with kube-scheduler are in
 * peers/kube-queue.json.
 */
import { describe, expect, it } from 'vitest';
import { VirtualClock } from '../../lib/clock.ts';
import type { ClusterEvent } from '../../scheduler/core/plugin.ts';
import { prioritySort } from '../../scheduler/core/plugins/priority-sort.ts';
import { schedulingTask } from '../../scheduler/core/snapshot/scheduling-task.ts';
import { type QueuedTask, SchedulingQueue } from '../../scheduler/queue.ts';
import { type TestTaskOptions, taskOf } from './core-cluster.ts';

const released: ClusterEvent = { type: 'TaskReleased', slot: 0 };
const added: ClusterEvent = { type: 'NodeAdded', slot: 0 };

const refusalOf = ({ task }: QueuedTask, filter = 'Fit') => ({ key: task.signature, filters: [filter] });

function queueOf() {
  const clock = new VirtualClock();
  const queue = new SchedulingQueue({
    clock,
    sort: prioritySort.queueSort,
    hint: (event, _task, filters) => (event.type === 'TaskReleased' ? filters.has('Fit') : true),
  });
  const add = (name: string, words: TestTaskOptions = {}): void =>
    queue.add(schedulingTask(taskOf(name, words)));
  const takeNames = (max = 100): string[] =>
    queue.take(max).map(({ task }) => task.key.replace('default/', ''));
  const parkAll = (filter = 'Fit'): void => {
    for (const queued of queue.take(100)) queue.park(queued, refusalOf(queued, filter));
  };
  const elapse = async (seconds: number): Promise<void> => {
    await clock.advance(seconds * 1000);
    queue.flush();
  };
  return { queue, add, takeNames, parkAll, elapse };
}

describe('order', () => {
  it('sorts by priority, then age, then name', () => {
    const { add, takeNames } = queueOf();
    add('b');
    add('a');
    add('older', { created: '2029-12-31T23:59:59Z' });
    add('urgent', { priority: 200_000, created: '2030-06-01T00:00:00Z' });
    expect(takeNames()).toEqual(['urgent', 'older', 'a', 'b']);
  });

  it('a task is dequeued once, and never after it is removed', () => {
    const { queue, add, takeNames } = queueOf();
    add('a');
    add('a');
    add('b');
    queue.remove('default/b');
    expect(takeNames()).toEqual(['a']);
    expect(takeNames()).toEqual([]);
  });

  it('a parked task whose spec changes is requeued immediately', () => {
    const { add, parkAll, takeNames } = queueOf();
    add('a', { requests: { cpu: '2' } });
    parkAll();
    add('a', { requests: { cpu: '2' } });
    expect(takeNames()).toEqual([]);
    add('a', { requests: { cpu: '2' }, tolerations: [{ operator: 'Exists' }] });
    expect(takeNames()).toEqual(['a']);
  });
});

describe('backoff', () => {
  it('each task becomes active when its own backoff expires, independently of the others', async () => {
    const { queue, add, elapse } = queueOf();
    for (const name of ['often', 'once']) add(name);
    const retry = (name: string): void => {
      for (const queued of queue.take(9)) {
        if (queued.task.key === `default/${name}`) queue.retry(queued);
        else queue.giveBack(queued);
      }
    };
    for (let round = 0; round < 4; round++) {
      retry('often');
      queue.activate('default/often');
    }
    retry('often');
    retry('once');
    await elapse(1.1);
    expect(queue.placeOf('default/once')).toBe('active');
    expect(queue.placeOf('default/often')).toBe('backoff');
  });

  it('idleMs returns the time until the next task is due', async () => {
    const { queue, add, elapse } = queueOf();
    expect(queue.idleMs(30_000)).toBe(30_000);
    add('a');
    expect(queue.idleMs(30_000)).toBe(0);
    for (const queued of queue.take(1)) queue.retry(queued);
    expect(queue.idleMs(30_000)).toBe(1000);
    await elapse(0.4);
    expect(queue.idleMs(30_000)).toBe(600);
  });
});

describe('parked tasks', () => {
  it('are requeued only by events that matter to the filters that rejected them', async () => {
    const { queue, add, parkAll, elapse } = queueOf();
    add('short', { requests: { cpu: '8' } });
    parkAll('Fit');
    add('picky', { nodeSelector: { disk: 'ssd' } });
    parkAll('NodeAffinity');
    await elapse(60);
    expect(queue.wake(released)).toBe(1);
    expect(queue.placeOf('default/short')).toBe('active');
    expect(queue.placeOf('default/picky')).toBe('parked');
    expect(queue.wake(added)).toBe(1);
    expect(queue.placeOf('default/picky')).toBe('active');
  });

  it('of the same class share one hint evaluation', () => {
    let asked = 0;
    const queue = new SchedulingQueue({
      clock: new VirtualClock(),
      sort: prioritySort.queueSort,
      hint: () => ++asked > 0,
    });
    for (let index = 0; index < 50; index++) queue.add(schedulingTask(taskOf(`t${index}`)));
    for (const queued of queue.take(50)) queue.park(queued, refusalOf(queued), { alike: true });
    expect(queue.wake(released)).toBe(32);
    expect(asked).toBe(1);
  });

  it('of a class are requeued gradually as earlier ones are placed or removed', () => {
    const { queue, add } = queueOf();
    for (let index = 0; index < 100; index++) add(`t${index}`);
    for (const queued of queue.take(100)) queue.park(queued, refusalOf(queued), { alike: true });
    queue.wake(released);
    const parked = (): number => queue.depths().parked;
    const before = parked();
    const [placed] = [...Array(100).keys()].map((at) => queue.find(`default/t${at}`, `uid-of-t${at}`)!);
    queue.wakeEquivalent(placed!);
    expect(parked()).toBeLessThan(before);
    for (let index = 0; index < 100; index++)
      if (queue.placeOf(`default/t${index}`) !== 'parked') queue.remove(`default/t${index}`);
    expect(queue.depths()).toMatchObject({ parked: 0 });
  });

  it('get no backoff if they were rejected through another task of their class', () => {
    const { queue, add, takeNames } = queueOf();
    add('a');
    for (const queued of queue.take(1)) queue.park(queued, refusalOf(queued), { alike: true });
    queue.wake(released);
    expect(takeNames()).toEqual(['a']);
  });

  it('are retried after five minutes even without an event', async () => {
    const { queue, add, parkAll, elapse, takeNames } = queueOf();
    add('high', { priority: 1000 });
    add('mid', { priority: 100 });
    parkAll();
    await elapse(299);
    expect(takeNames()).toEqual([]);
    await elapse(1);
    expect(takeNames()).toEqual(['high', 'mid']);
    expect(queue.depths()).toMatchObject({ deciding: 2, parked: 0 });
  });

  it('do not include a task that was removed during its scheduling attempt', () => {
    const { queue, add } = queueOf();
    add('a');
    const [queued] = queue.take(1);
    queue.remove('default/a');
    queue.park(queued!, refusalOf(queued!));
    expect(queue.size).toBe(0);
    expect(queue.wake(released)).toBe(0);
  });
});
