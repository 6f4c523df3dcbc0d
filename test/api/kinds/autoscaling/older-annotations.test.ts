import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestServer } from '../../server/test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

const path = (version: string) => `/apis/autoscaling/${version}/namespaces/default/horizontalpodautoscalers`;

test('autoscaling/v1 shows other metrics in an annotation, which a write does not store', async () => {
  const metrics = [
    {
      type: 'Pods',
      pods: { metric: { name: 'queue' }, target: { type: 'AverageValue', averageValue: '1' } },
    },
  ];
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  await server.post(path('v2'), {
    metadata: { name: 'web' },
    spec: { maxReplicas: 3, scaleTargetRef, metrics },
  });
  const { body } = await server.get(`${path('v1')}/web`);
  expect(body.metadata.annotations).toEqual({
    'autoscaling.alpha.kubernetes.io/metrics':
      '[{"type":"Pods","pods":{"metricName":"queue","targetAverageValue":"1"}}]',
  });

  const written = await server.put(`${path('v1')}/web`, { ...body, spec: { ...body.spec, maxReplicas: 4 } });
  expect(String(written.headers['warning'])).toContain('is read-only; set spec.metrics in autoscaling/v2');
  const { metadata, spec } = (await server.get(`${path('v2')}/web`)).body;
  expect(metadata.annotations).toBeUndefined();
  expect(spec).toMatchObject({ maxReplicas: 4, metrics });
});

test('a write to the status through autoscaling/v1 does not change labels', async () => {
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'shop' };
  const metadata = { name: 'shop', labels: { team: 'a' } };
  const { body } = await server.post(path('v1'), { metadata, spec: { maxReplicas: 3, scaleTargetRef } });
  const written = await server.put(`${path('v1')}/shop/status`, {
    ...body,
    metadata: { ...body.metadata, labels: { team: 'b' } },
    status: { currentReplicas: 1, desiredReplicas: 2 },
  });
  expect(written.body).toMatchObject({ metadata, status: { desiredReplicas: 2 } });
});
