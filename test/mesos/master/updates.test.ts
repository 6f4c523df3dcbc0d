import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Task } from '../../../api/kinds/resources.ts';
import { MesosCluster, type TestScheduler } from '../mesos-cluster.ts';

const key = { namespace: 'default', name: 'fw-t1' };
const ended = { terminated: { exitCode: 0 } };

describe('a task status update', () => {
  let mesos: MesosCluster;
  let scheduler: TestScheduler;
  beforeEach(async () => {
    mesos = await MesosCluster.start();
    scheduler = await mesos.scheduler();
    await scheduler.launch(await scheduler.offer());
    await mesos.cluster.until(async () => (await mesos.cluster.client.list(Task)).items[0]?.spec.nodeName);
  });
  afterEach(() => mesos.stop());

  const advance = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) await mesos.cluster.clock.advance(1000);
  };
  const statesOf = ({ events }: TestScheduler) =>
    events.flatMap((event) => (event.type === 'UPDATE' ? event.update.status.state : []));

  it('is resent with backoff until it is acknowledged', async () => {
    await mesos.report('fw-t1', { running: {} });
    await advance(1);
    expect(statesOf(scheduler)).toEqual(['TASK_RUNNING']);
    await advance(11);
    expect(statesOf(scheduler)).toEqual(Array(2).fill('TASK_RUNNING'));
    await advance(21);
    expect(statesOf(scheduler)).toEqual(Array(3).fill('TASK_RUNNING'));
    await scheduler.update();
    scheduler.events.length = 0;
    await advance(100);
    expect(statesOf(scheduler)).toEqual([]);
  });

  it('is sent only after the previous update was acknowledged', async () => {
    await mesos.report('fw-t1', { running: {} });
    await advance(1);
    await mesos.report('fw-t1', ended, 'Succeeded');
    await advance(1);
    expect(statesOf(scheduler)).toEqual(['TASK_RUNNING']);
    await scheduler.update();
    expect(await scheduler.update()).toMatchObject({ state: 'TASK_FINISHED' });
  });

  it('is resent after a scheduler failover, unless it is terminal and acknowledged', async () => {
    await mesos.report('fw-t1', ended, 'Succeeded');
    await advance(1);
    scheduler.hangUp();
    const second = await mesos.scheduler({ id: { value: scheduler.id } });
    expect(await second.update()).toMatchObject({ state: 'TASK_FINISHED' });
    await advance(1);
    const { metadata } = await mesos.cluster.client.get(Task, key);
    expect(metadata.annotations).toMatchObject({ 'gantry.dev/mesos-acknowledged': '["t1"]' });
    const third = await mesos.scheduler({ id: { value: scheduler.id } });
    await advance(20);
    expect(statesOf(third)).toEqual([]);
  });

  it('is not acknowledged by an unknown UUID', async () => {
    await mesos.report('fw-t1', { running: {} });
    const agent_id = { value: 'n1' };
    for (const value of ['t1', 't2'])
      expect(await scheduler.call('ACKNOWLEDGE', { agent_id, task_id: { value }, uuid: 'AAAA' })).toBe(202);
    await advance(12);
    expect(statesOf(scheduler)).toEqual(Array(2).fill('TASK_RUNNING'));
  });

  it('is sent on reconciliation and needs no acknowledgement', async () => {
    await mesos.report('fw-t1', { running: {} });
    await scheduler.update();
    const tasks = ['t1', 't2'].map((value) => ({ task_id: { value } }));
    const reason = 'REASON_RECONCILIATION';
    await scheduler.call('RECONCILE', { tasks });
    const answers = [await scheduler.update(), await scheduler.update()];
    expect(answers).toMatchObject([
      { task_id: { value: 't1' }, state: 'TASK_RUNNING', reason },
      { task_id: { value: 't2' }, state: 'TASK_LOST', reason },
    ]);
    expect(answers.map(({ uuid }) => uuid)).toEqual([undefined, undefined]);
    await scheduler.call('RECONCILE', {});
    expect(await scheduler.update()).toMatchObject({ task_id: { value: 't1' }, state: 'TASK_RUNNING' });
  });

  it('reports TASK_KILLED after a KILL call', async () => {
    await mesos.report('fw-t1', { running: {} });
    await scheduler.update();
    const grace_period = { nanoseconds: 7e9 };
    await scheduler.call('KILL', { task_id: { value: 't1' }, kill_policy: { grace_period } });
    const dying = await mesos.cluster.until(async () => {
      const task = await mesos.cluster.client.get(Task, key);
      return task.metadata.deletionTimestamp ? task : undefined;
    });
    expect(dying.metadata.deletionGracePeriodSeconds).toBe(7);
    await mesos.cluster.endTasks('fw-t1');
    expect(await scheduler.update()).toMatchObject({ task_id: { value: 't1' }, state: 'TASK_KILLED' });
    await scheduler.call('KILL', { task_id: { value: 't1' } });
    expect(await scheduler.update()).toMatchObject({ state: 'TASK_LOST', reason: 'REASON_RECONCILIATION' });
  });
});
