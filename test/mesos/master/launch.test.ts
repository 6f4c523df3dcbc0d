import { afterEach, describe, expect, it } from 'vitest';
import { Task } from '../../../api/kinds/resources.ts';
import { type ClientCall, interceptClient } from '../../../client/client-interceptor.ts';
import { sleep } from '../../../lib/clock.ts';
import { MesosCluster, withGpu } from '../mesos-cluster.ts';

describe('a scheduler that accepts an offer', () => {
  let mesos: MesosCluster;
  afterEach(() => mesos.stop());

  it('receives TASK_RUNNING and then TASK_FINISHED', async () => {
    mesos = await MesosCluster.start();
    const scheduler = await mesos.scheduler();
    const offer = await scheduler.offer();
    expect(offer).toMatchObject({ agent_id: { value: 'n1' }, hostname: 'n1' });
    expect(await scheduler.launch(offer, { task_id: { value: 'hello' } })).toBe(202);
    const key = { namespace: 'default', name: 'fw-hello' };
    const task = await mesos.cluster.until(async () => {
      const found = await mesos.cluster.client.list(Task);
      return found.items.find(({ spec }) => spec.nodeName === 'n1');
    });
    expect(task.metadata).toMatchObject({ ...key, labels: { 'gantry.dev/framework': 'fw' } });
    await mesos.report('fw-hello', { running: {} });
    expect(await scheduler.update()).toMatchObject({ task_id: { value: 'hello' }, state: 'TASK_RUNNING' });
    await mesos.report('fw-hello', { terminated: { exitCode: 0 } }, 'Succeeded');
    expect(await scheduler.update()).toMatchObject({ task_id: { value: 'hello' }, state: 'TASK_FINISHED' });
  });

  it('has its task bound only once, even if the bind is slow', async () => {
    mesos = await MesosCluster.start({ gpus: 1 });
    await mesos.kill(mesos.master);
    const { client, clock } = mesos.cluster;
    const commits: ClientCall[] = [];
    await mesos.addMaster(
      interceptClient(client, {
        call: async (call, proceed) => {
          if (call.verb !== 'commit') return proceed();
          commits.push(call);
          await sleep(clock, 3000);
          return proceed();
        },
      }),
    );
    const scheduler = await mesos.scheduler({ capabilities: [{ type: 'GPU_RESOURCES' }] });
    await scheduler.launch(await scheduler.offer(), { task_id: { value: 'slow' }, ...withGpu });
    await mesos.cluster.until(async () => {
      const { items } = await client.list(Task);
      return items.some(({ spec }) => spec.nodeName === 'n1');
    });
    await mesos.report('fw-slow', { running: {} });
    expect(await scheduler.update()).toMatchObject({ state: 'TASK_RUNNING' });
    expect(commits).toHaveLength(1);
  });
});
