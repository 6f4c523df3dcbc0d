// @module-tag ci
/**
 * Tests overcommit: tasks of the lowest band run on resources that production reserves but does not use, and
 * are evicted when it needs them.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Task } from '../../api/kinds/resources.ts';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';

const cluster = new LocalCluster('overcommit');
beforeAll(async () => {
  const flags = ['capacity=cpu=2,memory=1Gi', 'lending-half-life-seconds=3'];
  await cluster.up('--nodes', '1', ...flags.flatMap((flag) => ['--agent-flag', flag]));
});
afterAll(() => cluster.remove());

const taskOf = (name: string): Promise<Task> => cluster.json<Task>('get', 'task', name);

/**
 * Waits for any running task of the job. Its first attempt may have started before the service and been
 * preempted.
 */
async function running(job: string): Promise<Task> {
  return eventually(`${job} runs`, async () => {
    const { items } = await cluster.json<{ items: Task[] }>('get', 'tasks');
    return items.find(({ spec, status }) => spec.job === job && status.phase === 'Running');
  });
}

it('a task on reclaimed resources is evicted when the service needs them, and completes later', async () => {
  await cluster.succeed('apply', '-f', 'manifests/27-overcommit.yaml');
  await running('busy-shop');
  const { metadata, spec } = await running('crunch');
  expect(spec.lent).toBe(true);
  await cluster.succeed('exec', 'busy-shop-0-0', '--', 'touch', '/tmp/busy');
  const ended = await eventually('crunch makes way', async () => {
    const task = await taskOf(metadata.name);
    return task.status.phase === 'Failed' ? task : undefined;
  });
  expect(ended.status.reason).toBe('RoomReclaimed');
  expect((await cluster.gantry(['why', metadata.name])).stdout).toContain(
    'had reserved but were not using, and they now need it',
  );
  expect((await taskOf('busy-shop-0-0')).status.containerStatuses?.[0]?.restartCount).toBe(0);
  // Resources that a new service has used for 20 seconds are not reclaimed again for 15 minutes, so delete
  // the service.
  await cluster.succeed('delete', 'job/busy-shop');
  await cluster.succeed('wait', 'job/crunch', '--for=condition=Complete', '--timeout=100s');
});
