import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parse } from 'yaml';
import { ControllerRuntime, CustomResourceDefinition, isConditionTrue, Job } from '../../../client/index.ts';
import { testCluster } from '../../../cluster/testing/index.ts';
import { CronTab, cronTabController } from '../crontab-controller.ts';

test('a CronTab gets a job that scales with it and is recreated after deletion', async (t) => {
  const cluster = await testCluster();
  const { client, clock, random } = cluster;
  const runtime = new ControllerRuntime({ client, clock, random, component: 'crontabs' });
  t.after(async () => {
    await runtime.stop({ graceMs: 0 });
    await cluster.stop();
  });

  // Install the CRD, and wait until the API server serves CronTabs.
  await client.create(CustomResourceDefinition, parse(readFileSync('crd.yaml', 'utf8')));
  await cluster.until(async () => {
    const { status } = await client.get(CustomResourceDefinition, { name: 'crontabs.stable.example.com' });
    return isConditionTrue(status?.conditions, 'Established');
  });

  // Start the controller. The virtual clock must advance while its caches sync.
  const started = runtime.add(cronTabController).start();
  await cluster.until(() => runtime.hasSynced);
  await started;

  const key = { namespace: 'default', name: 'hello' };
  await client.create(CronTab, { metadata: key, spec: { cronSpec: '*/5 * * * *', image: 'busybox' } });
  await cluster.settle([runtime]);
  const job = await client.get(Job, key);
  assert.equal(job.spec.replicas, 1);
  assert.equal(job.metadata.ownerReferences?.[0]?.kind, 'CronTab');

  await client.patch(CronTab, key, { type: 'merge', body: { spec: { replicas: 3 } } });
  await cluster.settle([runtime]);
  assert.equal((await client.get(Job, key)).spec.replicas, 3);

  await client.delete(Job, key);
  await cluster.settle([runtime]);
  assert.notEqual((await client.get(Job, key)).metadata.uid, job.metadata.uid);
});
