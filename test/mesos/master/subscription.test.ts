import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Framework } from '../../../api/kinds/resources.ts';
import { MesosCluster } from '../mesos-cluster.ts';

const key = { namespace: 'default', name: 'fw' };

describe('a scheduler', () => {
  let mesos: MesosCluster;
  beforeEach(async () => {
    mesos = await MesosCluster.start();
  });
  afterEach(() => mesos.stop());

  const framework = () => mesos.cluster.client.get(Framework, key);
  const advance = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) await mesos.cluster.clock.advance(1000);
  };

  it('has a Framework object whose UID is its ID and whose status shows whether it is connected', async () => {
    const scheduler = await mesos.scheduler({ webui_url: 'http://me', role: 'research' });
    await mesos.cluster.until(async () => (await framework()).status.connected);
    const { metadata, spec, status } = await framework();
    expect(metadata.uid).toBe(scheduler.id);
    expect(spec).toMatchObject({ roles: ['research'], webUrl: 'http://me', failoverTimeoutSeconds: 3600 });
    expect(status.registeredTime).toBeDefined();
    scheduler.hangUp();
    await mesos.cluster.until(async () => !(await framework()).status.connected);
    expect((await framework()).status.disconnectedTime).toBeDefined();
  });

  it('receives a heartbeat every 15 seconds', async () => {
    const scheduler = await mesos.scheduler();
    expect(scheduler.events[0]).toMatchObject({ subscribed: { heartbeat_interval_seconds: 15 } });
    await mesos.cluster.until(() => scheduler.events.some(({ type }) => type === 'OFFERS'));
    scheduler.events.length = 0;
    await advance(16);
    expect(scheduler.events).toContainEqual({ type: 'HEARTBEAT' });
  });

  it('replaces an earlier scheduler with the same framework ID', async () => {
    const first = await mesos.scheduler();
    const second = await mesos.scheduler({ id: { value: first.id } });
    expect(second.id).toBe(first.id);
    expect(first.events.at(-1)).toEqual({ type: 'ERROR', error: { message: 'Framework failed over' } });
    expect(first.isOver).toBe(true);
    expect(await first.call('REVIVE')).toBe(400);
    expect(await second.call('REVIVE')).toBe(202);
    expect((await mesos.cluster.client.list(Framework)).items).toHaveLength(1);
  });

  it('can resubscribe within its failover timeout and is removed after it', async () => {
    const first = await mesos.scheduler({ failover_timeout: 100 });
    first.hangUp();
    await advance(95);
    const second = await mesos.scheduler({ id: { value: first.id }, failover_timeout: 100 });
    await advance(200);
    await expect(framework()).resolves.toBeDefined();
    second.hangUp();
    await advance(105);
    await expect(framework()).rejects.toThrow(/not found/);
    const third = await mesos.scheduler({ id: { value: first.id } });
    expect(third.events).toEqual([{ type: 'ERROR', error: { message: 'Framework has been removed' } }]);
    expect(third.isOver).toBe(true);
  });

  it.each([-1, 1])('keeps its exact failover timeout when the clock jumps by %i days', async (days) => {
    (await mesos.scheduler({ failover_timeout: 200 })).hangUp();
    await advance(100);
    mesos.cluster.clock.jump(days * 86_400_000);
    await advance(90);
    await expect(framework()).resolves.toBeDefined();
    await advance(15);
    await expect(framework()).rejects.toThrow(/not found/);
  });

  it('can share its name with other schedulers', async () => {
    const [first, second] = [await mesos.scheduler(), await mesos.scheduler()];
    expect(second.id).not.toBe(first.id);
    const names = (await mesos.cluster.client.list(Framework)).items.map(({ metadata }) => metadata.name);
    expect(names).toEqual(['fw', expect.stringMatching(/^fw-/)]);
  });

  it('is disconnected when its Framework is deleted or torn down', async () => {
    const [one, other] = [await mesos.scheduler(), await mesos.scheduler()];
    await mesos.cluster.client.delete(Framework, key);
    await mesos.cluster.until(() => one.isOver);
    expect(one.events.at(-1)).toMatchObject({ type: 'ERROR' });
    await other.call('TEARDOWN');
    await mesos.cluster.until(async () => (await mesos.cluster.client.list(Framework)).items.length === 0);
    expect(other.isOver).toBe(true);
  });

  it.each([
    [{ role: 'a b' }, /Role 'a b' is invalid/],
    [{ roles: ['a'] }, /MULTI_ROLE/],
    [{ role: 'a', roles: ['b'], capabilities: [{ type: 'MULTI_ROLE' }] }, /MULTI_ROLE/],
  ])('with %j receives an error that describes the problem', async (info, message) => {
    const scheduler = await mesos.scheduler(info);
    expect(scheduler.events).toEqual([{ type: 'ERROR', error: { message: expect.stringMatching(message) } }]);
    expect(scheduler.isOver).toBe(true);
  });

  it('can change its FrameworkInfo with UPDATE_FRAMEWORK', async () => {
    const scheduler = await mesos.scheduler();
    const info = { ...scheduler.info, id: { value: scheduler.id }, role: 'research' };
    expect(await scheduler.call('UPDATE_FRAMEWORK', { framework_info: info })).toBe(200);
    expect((await framework()).spec.roles).toEqual(['research']);
    expect(await scheduler.call('UPDATE_FRAMEWORK', { framework_info: { ...info, role: '.' } })).toBe(400);
  });
});
