import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Node, Offer, Task } from '../../../api/kinds/resources.ts';
import { MesosCluster, type TestScheduler, taskInfo } from '../mesos-cluster.ts';

describe('an offer', () => {
  let mesos: MesosCluster;
  let scheduler: TestScheduler;
  beforeEach(async () => {
    mesos = await MesosCluster.start();
    scheduler = await mesos.scheduler();
  });
  afterEach(() => mesos.stop());

  const tasks = async () => (await mesos.cluster.client.list(Task)).items;

  it('lists the free resources of a node', async () => {
    const offer = await scheduler.offer();
    expect(offer.resources).toEqual([
      { name: 'cpus', type: 'SCALAR', scalar: { value: 4 }, role: '*' },
      { name: 'mem', type: 'SCALAR', scalar: { value: 8192 }, role: '*' },
      { name: 'disk', type: 'SCALAR', scalar: { value: 10_240 }, role: '*' },
      { name: 'ports', type: 'RANGES', ranges: { range: [{ begin: 31_000, end: 32_000 }] }, role: '*' },
    ]);
    expect(offer.url?.address).toMatchObject({ ip: '10.0.0.1' });
  });

  it('is stored as an Offer object after it has been outstanding for a second', async () => {
    await scheduler.offer();
    const offers = async () => (await mesos.cluster.client.list(Offer)).items;
    expect(await offers()).toEqual([]);
    const [offer] = await mesos.cluster.until(async () =>
      (await offers()).length > 0 ? offers() : undefined,
    );
    expect(offer?.spec).toMatchObject({
      framework: 'fw',
      node: 'n1',
      resources: { cpu: '4' },
      ports: '31000-32000',
    });
    scheduler.hangUp();
    await mesos.cluster.until(async () => (await offers()).length === 0);
  });

  it('is not stored as an object while its framework is responding to other offers', async () => {
    const { client, clock } = mesos.cluster;
    const next = await scheduler.offer();
    const others = [];
    for (let at = 2; at <= 5; at++) {
      await mesos.addNode(`n${at}`);
      others.push(await scheduler.offer());
    }
    for (const offer of others) {
      await clock.advance(900);
      await scheduler.call('DECLINE', { offer_ids: [offer.id], filters: { refuse_seconds: 3600 } });
    }
    await clock.advance(900);
    expect((await client.list(Offer)).items).toEqual([]);
    await clock.advance(2000);
    expect((await client.list(Offer)).items.map(({ spec }) => spec.node)).toEqual([next.agent_id.value]);
  });

  it('can be accepted only once', async () => {
    const offer = await scheduler.offer();
    await scheduler.launch(offer, { task_id: { value: 'a' } });
    await scheduler.launch(offer, { task_id: { value: 'b' } });
    expect(await scheduler.update()).toMatchObject({
      task_id: { value: 'b' },
      state: 'TASK_LOST',
      reason: 'REASON_INVALID_OFFERS',
      message: expect.stringContaining(`Offer ${offer.id.value} is no longer valid`),
    });
    expect((await tasks()).map(({ metadata }) => metadata.name)).toEqual(['fw-a']);
  });

  it('cannot be accepted by another framework', async () => {
    const offer = await scheduler.offer();
    const other = await mesos.scheduler({ name: 'other', capabilities: [{ type: 'PARTITION_AWARE' }] });
    await other.launch(offer);
    expect(await other.update()).toMatchObject({ state: 'TASK_DROPPED', reason: 'REASON_INVALID_OFFERS' });
    await scheduler.launch(offer);
    await mesos.cluster.until(async () => (await tasks())[0]?.spec.nodeName === 'n1');
  });

  it('can be partly used, and the remainder is offered again', async () => {
    await scheduler.launch(await scheduler.offer());
    const { resources } = await scheduler.offer();
    expect(resources?.[0]).toMatchObject({ name: 'cpus', scalar: { value: 3 } });
  });

  it('rejects tasks that exceed its resources', async () => {
    const cpus = (value: number) => ({ name: 'cpus', type: 'SCALAR' as const, scalar: { value } });
    const port = { name: 'ports', type: 'RANGES' as const, ranges: { range: [{ begin: 80, end: 80 }] } };
    await scheduler.launch(
      await scheduler.offer(),
      { task_id: { value: 'a' }, resources: [cpus(3)] },
      { task_id: { value: 'b' }, resources: [cpus(2)] },
      { task_id: { value: 'c' }, resources: [cpus(1), port] },
      { task_id: { value: 'd' }, resources: [cpus(1)] },
    );
    for (const value of ['b', 'c'])
      expect(await scheduler.update()).toMatchObject({ task_id: { value }, state: 'TASK_ERROR' });
    await mesos.cluster.until(async () => (await tasks()).length === 2);
    expect((await tasks()).map(({ metadata }) => metadata.name)).toEqual(['fw-a', 'fw-d']);
  });

  it('is rescinded when the node is cordoned, and a late accept gets TASK_LOST', async () => {
    const offer = await scheduler.offer();
    await mesos.cluster.client.patch(
      Node,
      { name: 'n1' },
      { type: 'merge', body: { spec: { unschedulable: true } } },
    );
    await mesos.cluster.until(() => scheduler.events.find(({ type }) => type === 'RESCIND'));
    await scheduler.launch(offer);
    expect(await scheduler.update()).toMatchObject({ state: 'TASK_LOST', reason: 'REASON_INVALID_OFFERS' });
  });

  it('does not reserve capacity, so a launch gets TASK_LOST if another task was bound first', async () => {
    const offer = await scheduler.offer();
    const { client } = mesos.cluster;
    const requests = { cpu: '4' };
    const spec = {
      schedulerName: 'me',
      containers: [{ name: 'main', command: ['x'], resources: { requests } }],
    };
    const { metadata } = await client.create(Task, { metadata: { name: 'faster' }, spec });
    await client.commit({
      mode: 'Incremental',
      binds: [{ namespace: 'default', name: metadata.name, node: 'n1' }],
    });
    await scheduler.launch(offer);
    const update = await scheduler.update();
    expect(update).toMatchObject({ task_id: { value: 't1' }, state: 'TASK_LOST' });
  });

  it('rejects a duplicate task ID until the earlier task has ended', async () => {
    await scheduler.launch(await scheduler.offer(), {}, {});
    const duplicate = { state: 'TASK_ERROR', message: 'Task has duplicate ID: t1' };
    expect(await scheduler.update()).toMatchObject(duplicate);
    await scheduler.launch(await scheduler.offer(), {});
    expect(await scheduler.update()).toMatchObject(duplicate);
    await mesos.report('fw-t1', { terminated: { exitCode: 0 } }, 'Succeeded');
    expect(await scheduler.update()).toMatchObject({ state: 'TASK_FINISHED' });
    const before = (await tasks())[0]?.metadata.uid;
    await scheduler.launch(await scheduler.offer(), {});
    await mesos.cluster.until(async () => ![undefined, before].includes((await tasks())[0]?.metadata.uid));
  });

  it('that is declined is not repeated for refuse_seconds', async () => {
    const { id } = await scheduler.offer();
    await scheduler.call('DECLINE', { offer_ids: [id], filters: { refuse_seconds: 100 } });
    const offersAfter = async (ms: number) => {
      scheduler.events.length = 0;
      for (let at = 0; at < ms; at += 1000) await mesos.cluster.clock.advance(1000);
      return scheduler.events.filter(({ type }) => type === 'OFFERS').length;
    };
    expect(await offersAfter(90_000)).toBe(0);
    expect(await offersAfter(15_000)).toBe(1);
  });

  it('is repeated immediately after REVIVE, and not at all after SUPPRESS', async () => {
    const { id } = await scheduler.offer();
    await scheduler.call('DECLINE', { offer_ids: [id], filters: { refuse_seconds: 1e9 } });
    await scheduler.call('REVIVE');
    const again = await scheduler.offer();
    await scheduler.call('SUPPRESS');
    await scheduler.call('DECLINE', { offer_ids: [again.id], filters: { refuse_seconds: 0 } });
    for (let second = 0; second < 20; second++) await mesos.cluster.clock.advance(1000);
    expect(scheduler.events.filter(({ type }) => type === 'OFFERS')).toEqual([]);
  });

  it('launches a group as one task', async () => {
    const offer = await scheduler.offer();
    const members = ['a', 'b'].map((value) => taskInfo(offer, { task_id: { value } }));
    const executor = { type: 'DEFAULT', executor_id: { value: 'group' } };
    const launch_group = { executor, task_group: { tasks: members } };
    await scheduler.call('ACCEPT', {
      offer_ids: [offer.id],
      operations: [{ type: 'LAUNCH_GROUP', launch_group }],
    });
    const task = await mesos.cluster.until(async () => (await tasks()).find(({ spec }) => spec.nodeName));
    expect(task.spec.containers).toHaveLength(2);
  });

  it('has an inverse offer as its counterpart, sent to frameworks with tasks on a cordoned node', async () => {
    await scheduler.launch(await scheduler.offer());
    const cordon = (unschedulable: boolean) =>
      mesos.cluster.client.patch(Node, { name: 'n1' }, { type: 'merge', body: { spec: { unschedulable } } });
    await mesos.cluster.until(async () => (await tasks())[0]?.spec.nodeName);
    await cordon(true);
    const asked = await mesos.cluster.until(() =>
      scheduler.events.find(({ type }) => type === 'INVERSE_OFFERS'),
    );
    expect(asked).toMatchObject({ inverse_offers: { inverse_offers: [{ agent_id: { value: 'n1' } }] } });
    await cordon(false);
    await mesos.cluster.until(() => scheduler.events.find(({ type }) => type === 'RESCIND_INVERSE_OFFER'));
  });
});
