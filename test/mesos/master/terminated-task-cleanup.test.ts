import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Task } from '../../../api/kinds/resources.ts';
import { TerminatedTaskCleanup } from '../../../mesos/master/terminated-task-cleanup.ts';
import { MesosCluster, type TestScheduler } from '../mesos-cluster.ts';

describe('a task of a framework', () => {
  let mesos: MesosCluster;
  let scheduler: TestScheduler;
  beforeEach(async () => {
    mesos = await MesosCluster.start();
    scheduler = await mesos.scheduler();
    await scheduler.launch(
      await scheduler.offer(),
      ...['a', 'b', 'c'].map((value) => ({ task_id: { value } })),
    );
    await mesos.cluster.until(async () => (await tasks()).length === 3);
  });
  afterEach(() => mesos.stop());

  const tasks = async () => (await mesos.cluster.client.list(Task)).items;

  it('is deleted after its scheduler acknowledges that it failed to start', async () => {
    const waiting = { reason: 'ImagePullBackOff', message: 'no such image' };
    await mesos.report('fw-a', { waiting }, 'Pending');
    expect(await scheduler.update()).toMatchObject({ state: 'TASK_FAILED', message: 'no such image' });
    await mesos.cluster.until(async () => (await tasks())[0]?.metadata.deletionTimestamp);
  });

  it('is retained after it ends, until newer ended tasks exceed the retention limit', async () => {
    const ended = new TerminatedTaskCleanup({ client: mesos.cluster.client, kept: 2 });
    for (const id of ['a', 'b', 'c']) {
      await mesos.report(`fw-${id}`, { terminated: { exitCode: 0 } }, 'Succeeded');
      await scheduler.update();
    }
    const isKnown = ({ metadata }: Task) =>
      metadata.annotations?.['gantry.dev/mesos-acknowledged'] !== undefined;
    await mesos.cluster.until(async () => (await tasks()).every(isKnown));
    for (const object of await tasks()) ended.taskChanged({ type: 'added', object });
    await ended.clear();
    expect((await tasks()).map(({ metadata }) => metadata.name)).toEqual(['fw-b', 'fw-c']);
  });
});
