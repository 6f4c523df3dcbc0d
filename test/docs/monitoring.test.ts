/**
 * Checks that the server accepts the objects of the monitoring example, and that its alerts query existing
 * metrics.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { TestServer } from '../api/server/test-server.ts';
import { textOf } from '../structure/source-tree.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  await server.post('/api/v1/namespaces', { metadata: { name: 'monitoring' } });
});
afterAll(() => server.close());

const pathOf: Record<string, string> = {
  ServiceAccount: '/api/v1/namespaces/monitoring/serviceaccounts',
  ClusterRole: '/apis/rbac.authorization.k8s.io/v1/clusterroles',
  ClusterRoleBinding: '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings',
  StatefulSet: '/apis/apps/v1/namespaces/monitoring/statefulsets',
  Service: '/api/v1/namespaces/monitoring/services',
};

it('Prometheus can be applied', async () => {
  const objects = parseAllDocuments(textOf('docs/examples/monitoring/prometheus.yaml')).map((each) =>
    each.toJS(),
  );
  expect(objects.map(({ kind }) => kind)).toEqual(Object.keys(pathOf));
  for (const object of objects) {
    const { status, body, headers } = await server.post(
      `${pathOf[object.kind]}?fieldValidation=Strict`,
      object,
    );
    expect({ status, message: body.message, warning: headers['warning'] }).toEqual({ status: 201 });
  }
});

it('the jobs of `gantry up --monitoring` can be applied', async () => {
  const objects = parseAllDocuments(textOf('docs/examples/monitoring/jobs.yaml')).map((each) => each.toJS());
  expect(objects.map(({ kind }) => kind)).toEqual(['Job', 'Job', 'Service']);
  for (const object of objects) {
    const path = object.kind === 'Job' ? '/apis/gantry.dev/v1/namespaces/monitoring/jobs' : pathOf['Service'];
    const { status, body } = await server.post(`${path}?fieldValidation=Strict`, object);
    expect({ status, message: body.message }).toEqual({ status: 201 });
  }
});

it('the alert rules query only metrics that exist', async () => {
  const sources = ['pod', 'node', 'workload', 'other'].map((name) =>
    textOf(`api/server/state-metrics/${name}-families.ts`),
  );
  const known = [...sources, (await server.get('/metrics')).body, textOf('api/server/metrics.ts')].join('\n');
  const expressions = [...textOf('docs/examples/monitoring/rules.yml').matchAll(/expr: (.*)/g)].map(
    ([, text]) => text,
  );
  const series = expressions.flatMap((text = '') => text.match(/\b(gantry|kube|certificate)_\w+/g) ?? []);
  expect(series.length).toBeGreaterThan(6);
  for (const name of series) expect(known).toContain(name);
});
