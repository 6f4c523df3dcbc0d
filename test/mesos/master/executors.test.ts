import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Task } from '../../../api/kinds/resources.ts';
import type { ExecutorInfo, TaskStatus } from '../../../client/mesos/messages.ts';
import { MesosCluster, type TestScheduler, taskInfo } from '../mesos-cluster.ts';

const executor: ExecutorInfo = {
  executor_id: { value: 'runner' },
  command: { value: './runner' },
  resources: [{ name: 'cpus', type: 'SCALAR', scalar: { value: 0.5 } }],
};
const launched = { executor, command: undefined } as object;

describe('a scheduler with a custom executor', () => {
  let mesos: MesosCluster;
  let scheduler: TestScheduler;

  beforeEach(async () => {
    mesos = await MesosCluster.start();
    scheduler = await mesos.scheduler();
  });
  afterEach(() => mesos.stop());

  const tasks = async (): Promise<Task[]> => (await mesos.cluster.client.list(Task)).items;
  const bound = (count: number): Promise<Task[]> =>
    mesos.cluster.until(async () => {
      const found = await tasks();
      const isThere = found.length === count && found.every(({ spec }) => spec.nodeName === 'n1');
      return isThere ? found : undefined;
    });

  /** Writes an executor's status update to the task, as the node agent does. */
  async function reportExecutorStatus(name: string, said: Partial<TaskStatus>, phase: string): Promise<void> {
    const uuid = Buffer.alloc(16, name + said.state).toString('base64');
    const executorStatus = JSON.stringify({ source: 'SOURCE_EXECUTOR', uuid, ...said });
    const body = { status: { phase, executorStatus } };
    await mesos.cluster.client.patch(
      Task,
      { namespace: 'default', name },
      { type: 'merge', body },
      { subresource: 'status' },
    );
  }

  it("gets one executor for all its tasks on a node and receives that executor's updates", async () => {
    await scheduler.launch(await scheduler.offer(), { task_id: { value: 'a' }, ...launched });
    const [runner, first] = (await bound(2)).sort((one) => (one.spec.executorOf ? -1 : 1));
    expect(JSON.parse(runner?.spec.executorOf?.info ?? '')).toMatchObject(executor);
    expect(first?.spec.executor?.task).toBe(runner?.metadata.name);
    expect(JSON.parse(first?.spec.executor?.info ?? '')).toMatchObject({ task_id: { value: 'a' }, executor });
    await scheduler.launch(await scheduler.offer(), { task_id: { value: 'b' }, ...launched });
    await bound(3);
    const headers = { 'content-type': 'application/json' };
    const asked = {
      method: 'POST',
      path: '/api/v1',
      headers,
      body: Buffer.from('{"type": "GET_EXECUTORS"}'),
    };
    const { get_executors } = JSON.parse(String((await mesos.master.handle(asked)).body));
    expect(get_executors.executors).toMatchObject([{ executor_info: executor, agent_id: { value: 'n1' } }]);
    await reportExecutorStatus('fw-a', { state: 'TASK_RUNNING', data: 'aGk=' }, 'Running');
    expect(await scheduler.update()).toMatchObject({
      task_id: { value: 'a' },
      executor_id: { value: 'runner' },
      state: 'TASK_RUNNING',
      data: 'aGk=',
    });
    await reportExecutorStatus('fw-a', { state: 'TASK_FINISHED' }, 'Succeeded');
    expect(await scheduler.update()).toMatchObject({ task_id: { value: 'a' }, state: 'TASK_FINISHED' });
  });

  it('gets TASK_ERROR if a different executor already has the ID', async () => {
    await scheduler.launch(await scheduler.offer(), { task_id: { value: 'a' }, ...launched });
    await bound(2);
    const other = { executor: { ...executor, command: { value: './other' } }, command: undefined } as object;
    await scheduler.launch(await scheduler.offer(), { task_id: { value: 'b' }, ...other });
    expect(await scheduler.update()).toMatchObject({
      state: 'TASK_ERROR',
      message: expect.stringContaining('is not compatible'),
    });
  });

  it('launches a task group on the executor', async () => {
    const offer = await scheduler.offer();
    const infos = ['a', 'b'].map((value) => taskInfo(offer, { task_id: { value } }));
    const launch_group = { executor: { ...executor, type: 'CUSTOM' }, task_group: { tasks: infos } };
    const operations = [{ type: 'LAUNCH_GROUP', launch_group }];
    await scheduler.call('ACCEPT', { offer_ids: [offer.id], operations });
    const groups = (await bound(3)).flatMap(({ spec }) => spec.executor?.group ?? []);
    expect(groups).toEqual([groups[0], groups[0]]);
    expect(groups[0]).toMatchObject({ size: 2 });
  });

  it('can shut the executor down and receives a FAILURE event', async () => {
    await scheduler.launch(await scheduler.offer(), { task_id: { value: 'a' }, ...launched });
    const runner = (await bound(2)).find(({ spec }) => spec.executorOf);
    const name = runner?.metadata.name ?? '';
    await scheduler.call('SHUTDOWN', { executor_id: { value: 'runner' }, agent_id: { value: 'n1' } });
    await mesos.cluster.until(async () =>
      (await tasks()).some(
        ({ metadata }) => metadata.name === name && metadata.deletionTimestamp !== undefined,
      ),
    );
    await mesos.report(name, { terminated: { exitCode: 137 } }, 'Failed');
    const failure = await mesos.cluster.until(() => scheduler.events.find(({ type }) => type === 'FAILURE'));
    expect(failure).toMatchObject({
      failure: { agent_id: { value: 'n1' }, executor_id: { value: 'runner' }, status: 9 },
    });
  });
});
