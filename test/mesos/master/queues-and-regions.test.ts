import { afterEach, describe, expect, it } from 'vitest';
import { Node, Queue, Task } from '../../../api/kinds/resources.ts';
import { MesosCluster } from '../mesos-cluster.ts';

const cpus = (value: number) => ({ name: 'cpus', type: 'SCALAR', scalar: { value } }) as const;

describe('a framework whose role belongs to a queue', () => {
  let mesos: MesosCluster;
  afterEach(() => mesos.stop());

  async function start(limit: string): Promise<void> {
    mesos = await MesosCluster.start();
    await mesos.cluster.client.create(Queue, {
      metadata: { name: 'research' },
      spec: { limit: { cpu: limit } },
    });
  }
  const queue = (): Promise<Queue> => mesos.cluster.client.get(Queue, { name: 'research' });

  it("is offered resources up to the queue's limit, and its tasks count as queue usage", async () => {
    await start('3');
    const scheduler = await mesos.scheduler({
      roles: ['research/crawl'],
      capabilities: [{ type: 'MULTI_ROLE' }],
    });
    const offer = await scheduler.offer();
    expect(offer.resources?.find(({ name }) => name === 'cpus')?.scalar).toEqual({ value: 3 });
    const ids = ['a', 'b'].map((value) => ({ task_id: { value }, resources: [cpus(1)] }));
    await scheduler.launch(offer, ...ids);
    await mesos.cluster.until(async () => (await queue()).status.used['cpu'] === '2');
    const { items } = await mesos.cluster.client.list(Task, { labelSelector: 'gantry.dev/queue=research' });
    expect(items.map(({ metadata }) => metadata.name).sort()).toEqual(['fw-a', 'fw-b']);
  });

  it("gets TASK_LOST if a job has used the queue's capacity since the offer", async () => {
    await start('3');
    const scheduler = await mesos.scheduler({ role: 'research' });
    const offer = await scheduler.offer();
    // Simulate the queue controller admitting a job before the master has observed it.
    const given = await queue();
    await mesos.cluster.client.updateStatus(Queue, {
      ...given,
      status: { ...given.status, used: { cpu: '2500m' }, turn: 1 },
    });
    await scheduler.launch(offer, { task_id: { value: 'late' }, resources: [cpus(1)] });
    expect(await scheduler.update()).toMatchObject({
      task_id: { value: 'late' },
      state: 'TASK_LOST',
      message: 'queue research would exceed its cpu limit of 3',
    });
    expect((await queue()).status.used).toEqual({ cpu: '2500m' });
  });
});

describe('a master with a region', () => {
  let mesos: MesosCluster;
  afterEach(() => mesos.stop());

  it('offers nodes in other regions only to REGION_AWARE frameworks', async () => {
    mesos = await MesosCluster.start({ nodes: ['here', 'away'] });
    const { client } = mesos.cluster;
    await mesos.kill(mesos.master);
    for (const name of ['here', 'away']) {
      const body = { metadata: { labels: { 'topology.kubernetes.io/region': name } } };
      await client.patch(Node, { name }, { type: 'merge', body });
    }
    await mesos.addMaster(client, { region: 'here' });
    const near = await mesos.scheduler();
    expect((await near.offer()).hostname).toBe('here');
    const far = await mesos.scheduler({ name: 'far', capabilities: [{ type: 'REGION_AWARE' }] });
    expect((await far.offer()).hostname).toBe('away');
  });
});
