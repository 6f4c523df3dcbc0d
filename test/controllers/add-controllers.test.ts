/** A new leader must be able to renew its Lease while its controllers examine a large cache. */
import { expect, it, onTestFinished } from 'vitest';
import { ConfigMap, Task } from '../../api/kinds/resources.ts';
import { controller } from '../../client/controller.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { testCluster } from '../../cluster/testing/test-cluster.ts';
import { addControllers } from '../../controllers/add-controllers.ts';
import { systemClock } from '../../lib/clock.ts';

it('runs timers between controllers that take long to examine the tasks', async () => {
  const cluster = await testCluster();
  const runtime = new ControllerRuntime({ ...cluster, component: 'test' });
  onTestFinished(() => runtime.stop({ graceMs: 0 }).then(() => cluster.stop()));
  await cluster.client.create(Task, {
    metadata: { namespace: 'default', name: 'one' },
    spec: { containers: [{ name: 'main', command: ['true'] }] },
  });
  let nowMs = 0;
  const order: string[] = [];
  const slow = (name: string) =>
    controller(ConfigMap)
      .watches(Task, () => {
        nowMs += 3000;
        order.push(name);
        systemClock.after(0, () => order.push('timer'));
        return [];
      })
      .options({ name })
      .reconcile(async () => undefined);
  const clock = { ...systemClock, monotonicMs: () => nowMs };
  await addControllers(runtime, [slow('a'), slow('b')], { clock, signal: new AbortController().signal });
  expect(order).toEqual(['a', 'timer', 'b', 'timer']);
});
