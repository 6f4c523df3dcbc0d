import { afterEach, expect, it, vi } from 'vitest';
import { ApiError } from '../../api/meta/api-error.ts';
import { ControllerRuntime, controller, Job } from '../../client/index.ts';
import { type TestCluster, testCluster } from '../../cluster/testing/test-cluster.ts';

let cluster: TestCluster;
afterEach(async () => {
  vi.restoreAllMocks();
  await cluster.stop();
});

it('a controller without a logger reports failures on stderr', async () => {
  cluster = await testCluster();
  const { client, clock, random } = cluster;
  const written = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const failing = controller(Job).reconcile(async () => {
    throw new ApiError('Forbidden', 'no "jobs" for you');
  });
  const runtime = new ControllerRuntime({ client, clock, random, component: 'settings' }).add(failing);
  const started = runtime.start();
  await cluster.until(() => runtime.hasSynced);
  await started;
  const template = { spec: { containers: [{ name: 'main', command: ['true'] }] } };
  await client.create(Job, { metadata: { namespace: 'default', name: 'web' }, spec: { template } });
  await cluster.until(() => written.mock.calls.length > 0);
  expect(written.mock.calls[0]?.[0]).toMatch(
    /^\S+Z warning: reconcile failed, retrying controller=jobs key=default\/web err="Forbidden: no \\"jobs\\" for you" failures=1\n$/,
  );
  await runtime.stop({ graceMs: 0 });
});
