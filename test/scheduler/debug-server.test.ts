/** Tests the scheduler's debug server: metrics, health and recent decisions. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type DebugServer, serveDebug } from '../../scheduler/debug-server.ts';
import { SchedulerCluster } from './scheduler-cluster.ts';

let fixture: SchedulerCluster;
let debug: DebugServer | undefined;
beforeEach(async () => {
  fixture = await SchedulerCluster.open();
});
afterEach(async () => {
  await debug?.close();
  await fixture.close();
});

const read = async (path: string): Promise<string> => (await fetch(`http://${debug?.address}${path}`)).text();

it('the metrics count conflicts and discarded decisions, and /decisions includes scores', async () => {
  await fixture.createNode('n1', { allocatable: { cpu: '2', memory: '4Gi', pods: '10' } });
  const client = fixture.schedulerClient();
  const commit = client.commit.bind(client);
  let late = true;
  client.commit = async (plan) => {
    if (late)
      await fixture.cluster.client.commit({
        mode: 'Incremental',
        binds: [{ namespace: 'default', name: 'theirs', node: 'n1' }],
      });
    late = false;
    return commit(plan);
  };
  await fixture.createTask('theirs', { requests: { cpu: '2' }, schedulerName: 'other' });
  await fixture.createTask('ours', { requests: { cpu: '1' } });
  const scheduler = fixture.startScheduler('default-scheduler', client);
  debug = await serveDebug(scheduler, '127.0.0.1:0');
  await fixture.cluster.until(() => scheduler.metrics.conflicts === 1);
  const metrics = await read('/metrics');
  expect(metrics).toContain('\nscheduler_conflicts_total 1\n');
  expect(metrics).toContain('\nscheduler_thrown_away_total 1\n');
  expect(metrics).toContain('\nscheduler_conflict_fraction 1\n');
  expect(await read('/healthz')).toBe('ok\n');
  const { items } = JSON.parse(await read('/decisions?task=default/ours'));
  expect(items[0]).toMatchObject({ node: 'n1', scores: [{ plugin: 'BestFit' }] });
  expect(JSON.parse(await read('/decisions?task=default/nobody'))).toEqual({ items: [] });
  expect(await read('/elsewhere')).toBe('not found\n');
});

it('an invalid listen address is rejected', async () => {
  await expect(serveDebug(fixture.startScheduler(), 'everywhere')).rejects.toMatchObject({
    reason: 'BadRequest',
  });
});

it('wall clock jumps do not affect pending tasks, which use the monotonic clock', async () => {
  await fixture.createNode('n1', { allocatable: { cpu: '1', memory: '4Gi', pods: '10' } });
  const scheduler = fixture.startScheduler();
  await fixture.createTask('first', { requests: { cpu: '1' } });
  await fixture.cluster.until(() => fixture.nodeOfTask('first'));
  await fixture.createTask('second', { requests: { cpu: '1' } });
  await fixture.cluster.until(async () => (await fixture.task('second')).status.pending);
  fixture.cluster.clock.jump(-86_400_000);
  await fixture.reportPhase('first', 'Succeeded');
  expect(await fixture.cluster.until(() => fixture.nodeOfTask('second'), { limitMs: 5_000 })).toBe('n1');
  fixture.cluster.clock.jump(400 * 86_400_000);
  await fixture.reportPhase('second', 'Succeeded');
  await fixture.createTask('third', { requests: { cpu: '1' } });
  expect(await fixture.cluster.until(() => fixture.nodeOfTask('third'), { limitMs: 5_000 })).toBe('n1');
  expect(scheduler.metrics.thrownAway).toBe(0);
});
