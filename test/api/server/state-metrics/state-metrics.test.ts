/** Object state metrics, with the kube-state-metrics names that published dashboards query. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { workloadAnnotation } from '../../../../api/kinds/names.ts';
import { nodeUser, TestServer, taskDraft, tasks } from '../test-server.ts';

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start();
  await server.post('/api/v1/nodes', { metadata: { name: 'n1' } }, { user: nodeUser('n1') });
  const allocatable = { cpu: '1500m', memory: '1Gi', pods: '10' };
  await server.mergePatch('/api/v1/nodes/n1/status', { status: { allocatable } });
  const owner = { apiVersion: 'gantry.dev/v1', kind: 'Job', name: 'web', uid: 'job', controller: true };
  const draft = taskDraft('web-0-0') as { metadata: object };
  const annotations = { [workloadAnnotation]: 'apps/v1 ReplicaSet web-abc set' };
  await server.post(tasks, {
    ...draft,
    metadata: { ...draft.metadata, annotations, ownerReferences: [owner] },
  });
  await server.post(`${tasks}/web-0-0/binding`, { target: { name: 'n1' } });
  const waiting = { state: { waiting: { reason: 'CrashLoopBackOff' } }, ready: false, restartCount: 7 };
  await server.mergePatch(`${tasks}/web-0-0/status`, {
    status: { containerStatuses: [{ name: 'main', image: 'web"1"', ...waiting }] },
  });
});
afterAll(() => server.close());

it('pods have the series of kube-state-metrics, with their Kubernetes workload as the owner', async () => {
  const { body, headers } = await server.get('/metrics/state');
  expect(headers['content-type']).toContain('version=0.0.4');
  const lines = new Set((body as string).replaceAll(/uid="[^"]*"/g, 'uid=""').split('\n'));
  const pod = 'namespace="default",pod="web-0-0",uid=""';
  for (const line of [
    '# TYPE kube_pod_container_status_restarts_total counter',
    `kube_pod_container_status_restarts_total{${pod},container="main"} 7`,
    `kube_pod_container_status_waiting_reason{${pod},container="main",reason="CrashLoopBackOff"} 1`,
    `kube_pod_container_info{${pod},container="main",image="web\\"1\\"",image_id="",container_id=""} 1`,
    `kube_pod_owner{${pod},owner_kind="ReplicaSet",owner_name="web-abc",owner_is_controller="true"} 1`,
    `kube_pod_status_phase{${pod},phase="Pending"} 1`,
    `kube_pod_status_phase{${pod},phase="Running"} 0`,
    'kube_node_status_allocatable{node="n1",resource="cpu",unit="core"} 1.5',
    'kube_node_status_allocatable{node="n1",resource="memory",unit="byte"} 1073741824',
    'kube_namespace_status_phase{namespace="default",phase="Active"} 1',
  ])
    expect(lines).toContain(line);
});

it('the lines of each metric family are contiguous', async () => {
  const { body } = await server.get('/metrics/state');
  const families = (body as string)
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => /^(?:# (?:HELP|TYPE) )?(\w+)/.exec(line)?.[1] ?? '');
  const runs = families.filter((name, at) => name !== families[at - 1]);
  expect(runs).toEqual([...new Set(runs)]);
});

it('state metrics require permission to read metrics', async () => {
  const user = { name: 'eve', groups: ['system:authenticated'] };
  expect((await server.get('/metrics/state', { user })).status).toBe(403);
});
