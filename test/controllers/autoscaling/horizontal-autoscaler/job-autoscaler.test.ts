/** Tests jobs with `spec.scale`, and conflicts between autoscalers, against the real API server. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { HorizontalPodAutoscaler, Job, Service } from '../../../../api/kinds/resources.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

let plane: ControlPlane;
beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
});
afterEach(() => plane.stop());

const metadata = { namespace: 'default', name: 'web' };
const template = {
  metadata: { labels: { app: 'web' } },
  spec: { containers: [{ name: 'main', command: ['ls'] }] },
};
const createJob = (spec: object) =>
  plane.client.create(Job, { metadata, spec: { type: 'Service', template, ...spec } as never });
const autoscale = (name: string, maxReplicas: number) =>
  plane.client.create(HorizontalPodAutoscaler, {
    metadata: { ...metadata, name },
    spec: { scaleTargetRef: { apiVersion: 'gantry.dev/v1', kind: 'Job', name: 'web' }, maxReplicas },
  });
const activeOf = async (name: string) => {
  const { status } = await plane.client.get(HorizontalPodAutoscaler, { ...metadata, name });
  return status.conditions?.find(({ type }) => type === 'ScalingActive');
};

it('a job that is scaled to zero gets a task when demand is reported', async () => {
  plane.startControllers();
  await plane.client.create(Service, {
    metadata,
    spec: { selector: { app: 'web' }, ports: [{ port: 80 }] } as never,
  });
  await createJob({ replicas: 0, scale: { min: 0, max: 3 } });
  await vi.waitFor(async () => {
    expect((await plane.client.get(Job, metadata)).status.scale?.replicas).toBe(0);
    expect((await plane.client.get(Service, metadata)).metadata.annotations).toEqual({
      'gantry.dev/wakes': 'web',
    });
  }, patience);
  await plane.client.raw('/apis/gantry.dev/v1/namespaces/default/jobs/web/demand', {
    method: 'POST',
    body: {},
  });
  await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(['web-0-0']), patience);
});

it('an HPA does not scale a job that has spec.scale, and reports why', async () => {
  plane.startControllers();
  await createJob({ scale: { min: 3, max: 5 } });
  await autoscale('outer', 2);
  await vi.waitFor(
    async () =>
      expect(await activeOf('outer')).toMatchObject({ status: 'False', reason: 'TargetScalesItself' }),
    patience,
  );
  expect(await plane.taskNames()).toHaveLength(3);
});

it('two HPAs that target one job both stop and report the conflict', async () => {
  await createJob({ replicas: 4 });
  await Promise.all([autoscale('low', 2), autoscale('high', 9)]);
  plane.startControllers();
  for (const name of ['low', 'high'])
    await vi.waitFor(
      async () =>
        expect(await activeOf(name)).toMatchObject({
          status: 'False',
          reason: 'AmbiguousSelector',
          message:
            'pods by selector gantry.dev/job=web are controlled by multiple HPAs: [default/high default/low]',
        }),
      patience,
    );
  expect((await plane.client.get(Job, metadata)).spec.replicas).toBe(4);
});
