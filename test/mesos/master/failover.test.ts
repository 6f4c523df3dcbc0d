import { describe, expect, it } from 'vitest';
import { Task } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { type FaultRule, FaultyClient } from '../../../client/testing/index.ts';
import { MesosCluster, withGpu } from '../mesos-cluster.ts';

/** The faults to inject into each write of a launch, before and after the write takes effect. */
const steps: FaultRule[] = (['crashBefore', 'crashAfter', 'lostAnswer', 'unavailable'] as const).flatMap(
  (fault) => [
    { fault, verb: 'create', kind: 'Task' },
    // The master creates several tasks in one transaction.
    { fault, verb: 'transact' },
    // A GPU task is bound in a separate commit, because the GPU is chosen at bind time.
    { fault, verb: 'commit' },
  ],
);

describe('a master that dies, or loses its API server, while it launches a task', () => {
  it.each(steps)('($fault, $verb) loses no task and runs none twice', async (rule) => {
    const mesos = await MesosCluster.start({ gpus: 1 });
    const { cluster } = mesos;
    const faulty = new FaultyClient(cluster.client);
    await mesos.kill(mesos.master);
    const first = await mesos.addMaster(faulty.client);
    const scheduler = await mesos.scheduler({ capabilities: [{ type: 'GPU_RESOURCES' }] });
    const offer = await scheduler.offer();
    faulty.inject(rule);
    const ids = rule.verb === 'transact' ? ['t1', 't2'] : ['t1'];
    const more = rule.verb === 'commit' ? withGpu : {};
    const tasks = ids.map((value) => ({ task_id: { value }, ...more }));
    expect(await scheduler.launch(offer, ...tasks)).toBe(202);
    await cluster.until(() => faulty.calls.some(({ verb }) => verb === rule.verb));
    for (let second = 0; second < 5; second++) await cluster.clock.advance(1000);
    await mesos.kill(first);

    await mesos.addMaster();
    const again = await mesos.scheduler({ id: { value: scheduler.id } });
    for (let second = 0; second < 5; second++) await cluster.clock.advance(1000);
    await again.call('RECONCILE', { tasks: [{ task_id: { value: 't1' } }] });
    const { state } = await again.update();
    const { items } = await cluster.client.list(Task);
    const live = items.filter(({ status }) => !isTerminal(status.phase));
    if (state === 'TASK_LOST') expect(live).toEqual([]);
    else {
      expect(state).toBe('TASK_STAGING');
      expect(live.map(({ spec }) => spec.nodeName)).toEqual(ids.map(() => 'n1'));
    }
    // Only a task that was never created may be reported as lost.
    if (rule.verb === 'commit' || rule.fault === 'lostAnswer') expect(state).toBe('TASK_STAGING');
    await mesos.stop();
  });

  it('reports a task that was deleted during the failover as killed, not lost', async () => {
    const mesos = await MesosCluster.start();
    const { client, clock } = mesos.cluster;
    const scheduler = await mesos.scheduler();
    await scheduler.launch(await scheduler.offer());
    await mesos.cluster.until(async () => (await client.list(Task)).items[0]?.spec.nodeName === 'n1');
    await mesos.report('fw-t1', { running: {} });
    expect(await scheduler.update()).toMatchObject({ state: 'TASK_RUNNING' });
    // Let the master renew its lease, which records how far status updates have been delivered.
    for (let second = 0; second < 5; second++) await clock.advance(1000);
    await mesos.kill(mesos.master);
    await mesos.cluster.endTasks('fw-t1');
    await mesos.addMaster();
    const again = await mesos.scheduler({ id: { value: scheduler.id } });
    await again.call('RECONCILE', { tasks: [{ task_id: { value: 't1' } }] });
    for (let answer = 0; answer < 2; answer++)
      expect(await again.update()).toMatchObject({ task_id: { value: 't1' }, state: 'TASK_KILLED' });
    await mesos.stop();
  });

  it('gives schedulers time to reconnect, even with a failover timeout of zero', async () => {
    const mesos = await MesosCluster.start();
    const first = mesos.master;
    const scheduler = await mesos.scheduler({ failover_timeout: 0 });
    await mesos.kill(first);
    expect(scheduler.isOver).toBe(true);
    await mesos.addMaster();
    for (let second = 0; second < 60; second++) await mesos.cluster.clock.advance(1000);
    const again = await mesos.scheduler({ id: { value: scheduler.id } });
    expect(again.events[0]).toMatchObject({ type: 'SUBSCRIBED' });
    await mesos.stop();
  });
});

describe('a scheduler that disconnects during a launch', () => {
  it.each(['ACCEPT', 'DECLINE', 'KILL', 'ACKNOWLEDGE'])(
    'still has its task launched, and a later %s call is rejected',
    async (type) => {
      const mesos = await MesosCluster.start();
      const scheduler = await mesos.scheduler();
      const offer = await scheduler.offer();
      await scheduler.launch(offer);
      scheduler.hangUp();
      expect(
        await scheduler.call(type, { task_id: { value: 't1' }, agent_id: { value: 'n1' }, uuid: 'AAAA' }),
      ).toBe(403);
      const tasks = async () => (await mesos.cluster.client.list(Task)).items;
      await mesos.cluster.until(async () => (await tasks())[0]?.spec.nodeName === 'n1');
      await mesos.stop();
    },
  );
});
