/**
 * Starts an ingress proxy as it runs on a node: a real HAProxy that watches the objects of the test's control
 * plane.
 */
import { Task } from '../../../../api/kinds/resources.ts';
import { decideRoutes } from '../../../../controllers/networking/ingress/decide-routes.ts';
import { ingressSource } from '../../../../controllers/networking/ingress/proxy/ingress-source.ts';
import { RouteSyncer } from '../../../../controllers/networking/ingress/proxy/route-syncer.ts';
import { systemClock as clock } from '../../../../lib/clock.ts';
import { silentLogger as logger } from '../../../../lib/logger.ts';
import { eventually } from '../../../kit/eventually.ts';
import type { ControlPlane } from '../../control-plane.ts';
import { world } from '../ingress/objects.ts';
import { TestProxy } from '../ingress/proxy.ts';

export async function startIngressProxy(
  plane: ControlPlane,
): Promise<{ proxy: TestProxy; stop: () => Promise<void> }> {
  const proxy = await TestProxy.start(decideRoutes(world([])).routes);
  const user = {
    name: 'system:serviceaccount:kube-system:ingress',
    groups: ['system:serviceaccounts', 'system:authenticated'],
  };
  const informing = { client: plane.clientAs(user), clock, logger };
  const follower = new RouteSyncer({ ...informing, driver: proxy.driver, source: ingressSource(informing) });
  await follower.start();
  return {
    proxy,
    stop: async () => {
      await follower.stop();
      await proxy.stop();
    },
  };
}

/** Binds the proxy's task and reports it as ready, as the node agent does once HAProxy is up. */
export async function reportProxy(plane: ControlPlane): Promise<void> {
  await plane.addNode('n1');
  const task = await eventually('a task', async () => (await plane.tasks('kube-system'))[0]);
  const key = { namespace: 'kube-system', name: task.metadata.name };
  await plane.client.commit({ mode: 'Incremental', binds: [{ ...key, node: 'n1' }] });
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z' }];
  const body = { status: { phase: 'Running', hostIP: '127.0.0.1', conditions } };
  await plane.client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' });
}
