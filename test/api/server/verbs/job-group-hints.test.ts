/** `kubectl get jobs` lists those of batch/v1, and warns when that hides Gantry's own. */
import { expect, onTestFinished, test } from 'vitest';
import { jobDraft, jobs, TestServer } from '../test-server.ts';

test('only kubectl gets a warning, and only if the user may list existing Gantry jobs', async () => {
  const server = await TestServer.start();
  onTestFinished(() => server.close());
  const warningOf = async (path: string, agent = 'kubectl/v1.31.0', more: object = {}) => {
    const answer = await server.raw('GET', `/apis/batch/v1${path}`, undefined, {
      headers: { 'user-agent': agent },
      ...more,
    });
    expect(answer.status).toBe(200);
    return answer.headers['warning'];
  };
  const here = '/namespaces/default/jobs';
  const ownerReferences = [
    { apiVersion: 'apps/v1', kind: 'Deployment', name: 'a', uid: 'a', controller: true },
  ];
  const owned = { ...jobDraft('a'), metadata: { name: 'a', ownerReferences } };
  expect((await server.raw('POST', jobs, owned)).status).toBe(201);
  expect(await warningOf(here)).toBeUndefined();

  await server.raw('POST', jobs, jobDraft('web'));
  for (const path of [here, '/jobs'])
    expect(String(await warningOf(path))).toContain('jobs.gantry.dev that also exist, run: kubectl get gj');
  expect(await warningOf('/namespaces/kube-public/jobs')).toBeUndefined();
  expect(await warningOf('/namespaces/default/cronjobs')).toBeUndefined();
  const template = { spec: { containers: [{ name: 'main', command: ['ls'] }] } };
  const report = {
    metadata: { name: 'report' },
    spec: { schedule: '@daily', jobTemplate: { spec: { template } } },
  };
  const created = await server.raw('POST', '/apis/gantry.dev/v1/namespaces/default/cronjobs', report);
  expect(created.status).toBe(201);
  expect(String(await warningOf('/namespaces/default/cronjobs'))).toContain(
    'cronjobs.gantry.dev that also exist',
  );
  expect(await warningOf(here, 'some-operator/v1')).toBeUndefined();

  const rbac = '/apis/rbac.authorization.k8s.io/v1';
  const metadata = { name: 'batch' };
  const rules = [{ apiGroups: ['batch'], resources: ['jobs'], verbs: ['list'] }];
  await server.raw('POST', `${rbac}/clusterroles`, { metadata, rules });
  await server.raw('POST', `${rbac}/clusterrolebindings`, {
    metadata,
    subjects: [{ kind: 'User', name: 'other' }],
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'batch' },
  });
  const user = { name: 'other', groups: ['system:authenticated'] };
  expect(await warningOf(here, 'kubectl/v1.31.0', { user })).toBeUndefined();
});
