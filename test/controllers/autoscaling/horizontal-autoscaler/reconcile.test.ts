/**
 * Tests the HorizontalPodAutoscaler against the real API server. There are no node agents, so the tests stub
 * the pod metrics.
 */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Deployment, HorizontalPodAutoscaler, Job } from '../../../../api/kinds/resources.ts';
import type { Client } from '../../../../client/client.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

let plane: ControlPlane;
beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
});
afterEach(() => plane.stop());

/** Wraps a client so that the metrics API reports a CPU usage of `milliCpu` for every pod. */
function measuring(client: Client, milliCpu: number): Client {
  const raw: Client['raw'] = async (path, options) => {
    if (!path.startsWith('/apis/metrics.k8s.io/')) return client.raw(path, options);
    const tasks = await plane.tasks();
    const measured = { timestamp: new Date().toISOString(), window: '0s' };
    const containers = [{ name: 'main', usage: { cpu: `${milliCpu}m`, memory: '1Mi' } }];
    return { items: tasks.map(({ metadata }) => ({ metadata, ...measured, containers })) };
  };
  return new Proxy(client, {
    get: (target, name) => {
      const member: unknown = name === 'raw' ? raw : Reflect.get(target, name);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}

const container = { name: 'main', image: 'busybox', resources: { requests: { cpu: '100m' } } };
const template = { metadata: { labels: { app: 'web' } }, spec: { containers: [container] } };
const metadata = { namespace: 'default', name: 'web' };

const autoscale = (apiVersion: string, kind: string) =>
  plane.client.create(HorizontalPodAutoscaler, {
    metadata,
    spec: { scaleTargetRef: { apiVersion, kind, name: 'web' }, maxReplicas: 5 },
  });

describe('an autoscaler', () => {
  const shared = { resources: container.resources, containers: [{ ...container, resources: {} }] };
  it.each([
    ['containers', template],
    ['pods', { ...template, spec: shared }],
  ])(
    'scales a Deployment on CPU usage against the requests of its %s, and reports the metric',
    async (_, template) => {
      plane.startControllers((client) => measuring(client, 150));
      const spec = { replicas: 2, selector: { matchLabels: template.metadata.labels }, template };
      await plane.client.create(Deployment, { metadata, spec: spec as never });
      await vi.waitFor(async () => expect(await plane.taskNames()).toHaveLength(2), patience);
      await plane.report(await plane.taskNames(), 'Running');
      await autoscale('apps/v1', 'Deployment');
      await vi.waitFor(async () => {
        expect((await plane.client.get(Deployment, metadata)).spec.replicas).toBe(4);
        expect((await plane.client.get(HorizontalPodAutoscaler, metadata)).status).toMatchObject({
          desiredReplicas: 4,
          currentMetrics: [{ resource: { current: { averageValue: '150m', averageUtilization: 150 } } }],
        });
      }, patience);
    },
  );

  it('scales a job down to maxReplicas', async () => {
    plane.startControllers((client) => measuring(client, 0));
    const spec = {
      type: 'Service',
      replicas: 9,
      template: { spec: { containers: [{ name: 'main', command: ['ls'] }] } },
    };
    await plane.client.create(Job, { metadata, spec: spec as never });
    await autoscale('gantry.dev/v1', 'Job');
    await vi.waitFor(
      async () => expect((await plane.client.get(Job, metadata)).spec.replicas).toBe(5),
      patience,
    );
  });

  it('reports FailedGetScale if its target does not exist', async () => {
    plane.startControllers();
    await autoscale('apps/v1', 'Deployment');
    await vi.waitFor(async () => {
      const { status } = await plane.client.get(HorizontalPodAutoscaler, metadata);
      expect(status.conditions).toMatchObject([
        {
          type: 'AbleToScale',
          status: 'False',
          reason: 'FailedGetScale',
          message: expect.stringContaining('not found'),
        },
      ]);
    }, patience);
  });
});
