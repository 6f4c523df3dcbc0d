/** Tests that the reason why a task is pending is written to its status despite version conflicts. */
import { expect, test } from 'vitest';
import { Task } from '../../api/kinds/resources.ts';
import { EventRecorder } from '../../client/event-recorder.ts';
import { Informer } from '../../client/informer.ts';
import { FaultyClient } from '../../client/testing/index.ts';
import { testCluster } from '../../cluster/testing/test-cluster.ts';
import { silentLogger } from '../../lib/logger.ts';
import { PendingReporter } from '../../scheduler/pending-reporter.ts';

test('the reporter retries after a conflict even if no newer task version arrives, as after a restore', async () => {
  const cluster = await testCluster();
  const { clock, random } = cluster;
  const { client } = new FaultyClient(cluster.client).inject({
    verb: 'patch',
    kind: 'Task',
    fault: 'conflict',
  });
  const key = { namespace: 'default', name: 'waiting' };
  const spec = { containers: [{ name: 'main', command: ['true'] }] };
  const { metadata } = await cluster.client.create(Task, { metadata: key, spec });
  const informer = new Informer({ client: cluster.client, resource: Task, clock }).start();
  await cluster.until(() => informer.cache.get('default/waiting'));
  const events = new EventRecorder({ client: cluster.client, component: 'test', clock });
  const shared = { client, clock, random, logger: silentLogger };
  const reporter = new PendingReporter({ ...shared, tasks: informer.cache, events }).start();
  reporter.report('default/waiting', metadata.uid ?? '', {
    reason: 'NoNodes',
    message: 'none',
    total: 0,
    rejected: [],
  });
  const written = await cluster.until(async () => (await cluster.client.get(Task, key)).status.pending);
  expect(written.reason).toBe('NoNodes');
  await Promise.all([reporter.stop(), informer.stop()]);
  await cluster.stop();
});
