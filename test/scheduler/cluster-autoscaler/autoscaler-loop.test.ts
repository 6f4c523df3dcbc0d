/**
 * Tests the autoscaler loop in the scheduler against the real API server. No controller provisions the
 * machines.
 */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Event, NodePool } from '../../../api/kinds/resources.ts';
import { SchedulerCluster } from '../scheduler-cluster.ts';

let cell: SchedulerCluster;
beforeEach(async () => {
  cell = await SchedulerCluster.open();
});
afterEach(() => cell.close());

const call = { command: ['machines'], timeout: '1m' };

async function createPool(name: string, spec: Partial<NodePool['spec']> = {}): Promise<void> {
  const template = { cpu: '4', memory: '8Gi', resources: {}, labels: {}, taints: [] };
  const own = { max: 10, template, provision: call, release: call, idleAfter: '20s', ...spec };
  await cell.cluster.client.create(NodePool, { metadata: { name }, spec: own } as never);
}

const statusOf = async (name: string) => (await cell.cluster.client.get(NodePool, { name })).status;

async function statusBecomes(name: string, status: Partial<NodePool['status']>): Promise<void> {
  await cell.cluster.until(async () => {
    const last = await statusOf(name);
    return Object.entries(status).every(
      ([field, value]) => JSON.stringify(last[field as keyof typeof last]) === JSON.stringify(value),
    );
  });
}

it('an unschedulable task scales its pool up, and an idle machine is removed', async () => {
  cell.startScheduler();
  await createPool('big');
  await cell.createTask('waits', { requests: { cpu: '3' }, priority: 100_000 });
  await statusBecomes('big', { wanted: 1, reason: 'adding 1 machine for unschedulable tasks' });
  await cell.cluster.until(async () => {
    const { items } = await cell.cluster.client.list(Event);
    return items.some(({ message }) => message === 'waiting for a new machine from node pool "big"');
  });
  await cell.createNode('m1', { labels: { 'gantry.dev/node-pool': 'big' } });
  await cell.cluster.until(async () => (await cell.nodeOfTask('waits')) === 'm1');
  expect(await statusOf('big')).toMatchObject({ wanted: 1 });
  await cell.reportStopped('waits');
  await statusBecomes('big', { wanted: 0, leaving: ['m1'], reason: 'removing 1 unneeded machine' });
});

it("the autoscaler evaluates a cluster's first pool within seconds, without waiting for the next interval", async () => {
  const { clock } = cell.cluster;
  cell.startScheduler();
  await cell.createNode('n1');
  await cell.createTask('runs');
  await cell.createTask('waits', { requests: { cpu: '60' }, priority: 100_000 });
  await cell.cluster.until(async () => (await cell.nodeOfTask('runs')) === 'n1');
  const madeMs = clock.monotonicMs();
  await createPool('big', { template: { cpu: '64', memory: '8Gi', resources: {}, labels: {}, taints: [] } });
  await statusBecomes('big', { wanted: 1 });
  expect(clock.monotonicMs() - madeMs).toBeLessThan(3000);
});
