/**
 * Tests `apply`, `diff` and `why` on a workload with a HorizontalPodAutoscaler. The tests simulate the
 * autoscaler's writes.
 */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Deployment, HorizontalPodAutoscaler } from '../../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';

const key = { namespace: 'default', name: 'shop' };

function manifest(replicas?: number, image = 'shop:1'): { stdin: string } {
  const labels = { app: 'shop' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image }] } };
  const spec = { replicas, selector: { matchLabels: labels }, template };
  return { stdin: JSON.stringify({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: key, spec }) };
}

let line: CommandLine;
beforeEach(async () => {
  line = await commandLine();
  await line.gantry('apply -f -', manifest(2));
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'shop' };
  await line.cluster.client.create(HorizontalPodAutoscaler, {
    metadata: { ...key, name: 'tide' },
    spec: { scaleTargetRef, maxReplicas: 9 },
  });
  await line.gantry('scale deploy/shop --replicas 7');
});
afterEach(() => line.stop());

const applied = async (replicas?: number, image?: string): Promise<unknown> => {
  expect((await line.gantry('apply -f -', manifest(replicas, image))).code).toBe(0);
  return (await line.cluster.client.get(Deployment, key)).spec.replicas;
};

it("apply keeps the autoscaler's replica count if the manifest's replicas are unchanged or removed", async () => {
  expect((await line.gantry('diff -f -', manifest(2))).code).toBe(0);
  expect(await line.gantry('apply -f -', manifest(2))).toMatchObject({
    out: 'deployment.apps/shop unchanged\n',
    err: expect.stringContaining('keeps its 7 replicas, because autoscaler tide manages them'),
  });
  expect([await applied(2, 'shop:2'), await applied(undefined, 'shop:3')]).toEqual([7, 7]);
  const { spec } = await line.cluster.client.get(Deployment, key);
  expect(spec.template.spec.containers[0]?.image).toBe('shop:3');
});

it('apply sets replicas if the manifest changes them or no autoscaler is active', async () => {
  expect(await applied(3)).toBe(3);
  await line.gantry('scale deploy/shop --replicas 0');
  expect(await applied(3)).toBe(3);
  await line.gantry('scale deploy/shop --replicas 7');
  await line.cluster.client.delete(HorizontalPodAutoscaler, { ...key, name: 'tide' });
  expect(await applied(3)).toBe(3);
});

it("why reports the autoscaler's desired replicas, or why it is not scaling", async () => {
  const report = (conditions: object[]) => {
    const currentMetrics = [
      { type: 'Resource', resource: { name: 'cpu', current: { averageUtilization: 12 } } },
    ];
    const body = { status: { desiredReplicas: 7, currentMetrics, conditions } };
    const patch = { type: 'merge', body } as const;
    return line.cluster.client.patch(HorizontalPodAutoscaler, { ...key, name: 'tide' }, patch, {
      subresource: 'status',
    });
  };
  const subject = 'autoscaler default/tide of deployment/shop';
  expect((await line.gantry('why hpa/tide')).out).toContain(
    `${subject} has not calculated a replica count yet\n`,
  );
  await report([{ type: 'AbleToScale', status: 'True', reason: 'ScaleDownStabilized', message: 'it waits' }]);
  expect((await line.gantry('why hpa/tide')).out).toContain(
    `${subject} has a desired size of 7 tasks (min 1, max 9)\n  cpu: 12%/80% (current/target)\n  it waits\n`,
  );
  await report([
    { type: 'ScalingActive', status: 'False', reason: 'AmbiguousSelector', message: 'there are two' },
  ]);
  expect((await line.gantry('why deploy/shop')).out).toContain(`${subject} is not scaling: there are two\n`);
});
