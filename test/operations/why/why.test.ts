/** Tests `gantry why` for a user who may read one namespace but not the whole cluster. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  CustomResourceDefinition,
  Ingress,
  Job,
  Node,
  NodeMaintenance,
  RoleBinding,
  Service,
  Task,
  Workflow,
} from '../../../api/kinds/resources.ts';
import { ownerReference } from '../../../api/meta/object-meta.ts';
import { diagnosisText } from '../../../cli/why/diagnosis-text.ts';
import type { Client } from '../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { diagnoseInDetail } from '../../../operations/why/diagnose.ts';
import { findProblems, listProblems } from '../../../operations/why/problems.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';

const namespace = 'default';
const lastTransitionTime = '2030-01-01T00:00:00Z';
let cluster: TestCluster;
let client: Client;
beforeAll(async () => {
  cluster = await testCluster();
  client = cluster.clientAs({ name: 'ann', groups: ['system:authenticated'] });
  await cluster.client.create(RoleBinding, {
    metadata: { namespace, name: 'ann' },
    subjects: [{ kind: 'User', name: 'ann' }],
    roleRef: { kind: 'ClusterRole', name: 'view' },
  });
});
afterAll(() => cluster.stop());

async function whyOutput(kind: string, name: string): Promise<string> {
  const { clock } = cluster;
  const { diagnosis, details } = await diagnoseInDetail(
    { kind, name, text: name },
    { client, clock, namespace },
  );
  return diagnosisText(diagnosis, details, clock.now()) + diagnosis.warnings.join('\n');
}

const spec = { containers: [{ name: 'main', command: ['true'] }] };

test("for a task, why shows the scheduler's pending message", async () => {
  const task = await cluster.client.create(Task, { metadata: { namespace, name: 'web' }, spec });
  const pending = { message: '0/3 nodes are available', reason: 'Unschedulable', since: lastTransitionTime };
  await cluster.client.updateStatus(Task, { ...task, status: { ...task.status, pending } });
  expect(await whyOutput(Task.kind, 'web')).toMatch(
    /\nCause: task web is not scheduled: 0\/3 nodes are available\n.*cannot read enough/s,
  );
});

test.each([
  ['short', '2030-01-01T00:01:00Z', /lack of memory; its peak usage was 32Mi/, 'Known'],
  ['long', '2030-01-01T09:00:00Z', /killed one of its processes for lack of memory$/, 'Unknown'],
])(
  'why blames the out-of-memory kill of a child process only in a short run: a %s one',
  async (name, finishedAt, cause, certainty) => {
    const task = await cluster.client.create(Task, { metadata: { namespace, name }, spec });
    const terminated = { exitCode: 1, reason: 'Error', startedAt: lastTransitionTime, finishedAt };
    const container = {
      name: 'main',
      ready: false,
      restartCount: 0,
      state: { terminated },
      peakMemory: '32Mi',
    };
    await cluster.client.updateStatus(Task, {
      ...task,
      status: { ...task.status, phase: 'Failed', containerStatuses: [container] },
    });
    const scope = { client, clock: cluster.clock, namespace };
    const { diagnosis } = await diagnoseInDetail({ kind: Task.kind, name, text: name }, scope);
    expect(diagnosis).toMatchObject({ cause: expect.stringMatching(cause), certainty });
  },
);

test("for a queued job, why shows the queue's admission message", async () => {
  const job = await cluster.client.create(Job, {
    metadata: { namespace, name: 'training' },
    spec: { template: { spec } },
  });
  const message = 'Queue research lets in 5 of 20 tasks.';
  const conditions = [{ type: 'Admitted', status: 'False', reason: 'Full', message, lastTransitionTime }];
  const body = { status: { conditions } };
  await cluster.client.patch(Job, job.metadata, { type: 'merge', body }, { subresource: 'status' });
  expect(await whyOutput(Job.kind, 'training')).toContain(`job default/training is waiting: ${message}\n`);
});

test('for a workflow, why shows what each step does or waits for', async () => {
  const job = { type: 'Batch', template: { spec } };
  const steps = [['fetch'], ['check'], ['train', 'fetch'], ['report', 'check']].map(([name, ...after]) => ({
    name,
    after,
    job,
  }));
  await cluster.client.create(Workflow, { metadata: { namespace, name: 'etl' }, spec: { steps } } as never);
  const status = {
    phase: 'Running',
    steps: [
      { name: 'fetch', phase: 'Running' },
      { name: 'check', phase: 'Failed', message: 'too many failures' },
      { name: 'train', phase: 'Waiting' },
      { name: 'report', phase: 'Skipped' },
    ],
  };
  await cluster.client.create(Job, { metadata: { namespace, name: 'etl-fetch' }, spec: job } as never);
  const key = { namespace, name: 'etl' };
  await cluster.client.patch(Workflow, key, { type: 'merge', body: { status } }, { subresource: 'status' });
  const text = await whyOutput(Workflow.kind, 'etl');
  expect(text.replaceAll(/ +/g, ' ').split('\n').slice(2)).toEqual([
    'workflow default/etl is Running',
    ' fetch Running run: gantry why job/etl-fetch -n default',
    ' check Failed too many failures',
    ' train Waiting waits for fetch',
    ' report Skipped depends on check, which did not complete',
    'critical path: fetch -> train',
    'expected finish: unknown; the workflow has no template, so there are no earlier runs',
    '',
  ]);
});

test('for an Ingress, why shows its problems, or its addresses and backends', async () => {
  const key = { namespace, name: 'shop' };
  const defaultBackend = { service: { name: 'shop', port: { number: 80 } } };
  const problem = 'ClassNotFound: IngressClass "nginx" does not exist';
  const metadata = { ...key, annotations: { 'gantry.dev/problems': problem } };
  await cluster.client.create(Ingress, { metadata, spec: { defaultBackend } });
  const text = () => whyOutput(Ingress.kind, 'shop');
  expect(await text()).toContain(
    'Cause: IngressClass "nginx" does not exist\n\ningress default/shop has no address\n',
  );
  const annotations = { 'gantry.dev/problems': null, 'gantry.dev/ready-backends': '1/2' };
  await cluster.client.patch(Ingress, key, { type: 'merge', body: { metadata: { annotations } } });
  const status = { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } };
  await cluster.client.patch(Ingress, key, { type: 'merge', body: { status } }, { subresource: 'status' });
  expect(await text()).toContain('ingress default/shop is at 192.0.2.1; ready backends: 1/2\n');
});

test('the problem list has an unhealthy custom resource once, for those who may list it', async () => {
  const { clock } = cluster;
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  await cluster.client.create(CustomResourceDefinition, {
    metadata: { name: 'caches.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { kind: 'Cache', plural: 'caches' },
      versions: ['v1', 'v2'].map((name) => ({ name, served: true, storage: name === 'v1', schema })),
    },
  });
  const status = { conditions: [{ type: 'Ready', status: 'False', reason: 'Full', message: 'no space' }] };
  const body = { apiVersion: 'example.com/v1', kind: 'Cache', metadata: { name: 'pages' }, status };
  await eventuallyPasses(async () => {
    await cluster.client.raw('/apis/example.com/v1/namespaces/default/caches', { method: 'POST', body });
  });
  const { problems } = await listProblems({ client: cluster.client, clock });
  expect(problems.filter(({ object }) => object.kind === 'Cache')).toMatchObject([
    { cause: 'cache.example.com/pages: no space' },
  ]);
  const restricted = await listProblems({ client, clock, namespace });
  expect(JSON.stringify(restricted.problems)).not.toContain('pages');
  expect(restricted.warnings.join()).toContain('caches');
});

test('a failed one-off run leaves the problem list after ten minutes', async () => {
  const run = await cluster.client.create(Job, {
    metadata: { namespace, generateName: 'run-' },
    spec: { type: 'Batch', ttlSecondsAfterFinished: 86_400, template: { spec } },
  });
  const failed = { ...run, status: { conditions: [{ type: 'Failed', status: 'True', lastTransitionTime }] } };
  const countAfter = (minutes: number) =>
    findProblems([failed], Date.parse(lastTransitionTime) + minutes * 60_000).length;
  expect([9, 11].map(countAfter)).toEqual([1, 0]);
});

test("a wrong targetPort and the job's failing requests are one problem", async () => {
  const labels = { 'gantry.dev/job': 'api' };
  const metadata = { namespace, name: 'api', labels };
  const job = await cluster.client.create(Job, { metadata, spec: { type: 'Service', template: { spec } } });
  const task = await cluster.client.create(Task, { metadata, spec });
  const service = await cluster.client.create(Service, {
    metadata,
    spec: { selector: labels, ports: [{ port: 80 }] },
  });
  const failure = { status: 'True', reason: 'RequestsFailing', message: 'requests fail', lastTransitionTime };
  const conditions = ['RequestsFailing', 'ProxyErrors'].map((type) => ({ type, ...failure }));
  const objects = [
    service,
    { ...job, status: { phase: 'Running', readyReplicas: 1, conditions } },
    { ...task, status: { phase: 'Running', listeningPorts: [{ port: 8080 }] } },
  ];
  expect(findProblems(objects, cluster.clock.now())).toMatchObject([
    { causeReason: 'PortNotListening', affected: [{ object: { kind: 'Job' } }] },
  ]);
});

test('a failed maintenance is one problem, and the cause for the node that it left cordoned', async () => {
  const admin = cluster.client;
  const created = await admin.create(NodeMaintenance, {
    metadata: { name: 'patch' },
    spec: { update: { command: ['false'] } },
  });
  const failure = {
    type: 'Failed',
    status: 'True',
    reason: 'UpdateFailed',
    message: 'n1 failed',
    lastTransitionTime,
  } as const;
  const maintenance = await admin.updateStatus(NodeMaintenance, {
    ...created,
    status: { ...created.status, conditions: [failure] },
  });
  const task = await admin.create(Task, {
    metadata: { namespace, name: 'update', ownerReferences: [ownerReference(maintenance)] },
    spec,
  });
  const objects = [maintenance, { ...task, status: { phase: 'Failed' } }];
  expect(findProblems(objects, cluster.clock.now())).toMatchObject([{ causeReason: 'UpdateFailed' }]);

  const node = await admin.create(Node, {
    metadata: { name: 'n1', annotations: { 'gantry.dev/cordoned-by': 'nodemaintenance/patch' } },
    spec: { unschedulable: true },
  });
  await admin.updateStatus(Node, {
    ...node,
    status: { ...node.status, conditions: [{ type: 'Ready', status: 'True' }] },
  });
  const { diagnosis } = await diagnoseInDetail(
    { kind: Node.kind, name: 'n1', text: 'n1' },
    { client: admin, clock: cluster.clock, namespace },
  );
  expect(diagnosis.cause).toBe('nodemaintenance/patch: n1 failed');
});

test('a selector is not blamed for a label that a failing program would add itself', async () => {
  const metadata = { namespace, name: 'db' };
  const template = { metadata: { labels: { app: 'db' } }, spec };
  const job = await cluster.client.create(Job, { metadata, spec: { type: 'Service', template } });
  const service = await cluster.client.create(Service, {
    metadata,
    spec: { selector: { app: 'db', role: 'master' }, ports: [{ port: 5432 }] },
  });
  const problemsWith = (status: object) =>
    findProblems([service, Object.assign(job, { status })], cluster.clock.now() + 600_000);
  const problem = {
    state: 'Unavailable',
    reason: 'Error',
    message: 'exit code 1',
    since: lastTransitionTime,
  };
  expect(problemsWith({ phase: 'Pending', problem })).toMatchObject([
    { object: { kind: 'Job' }, affected: [{ object: { kind: 'Service' } }] },
  ]);
  expect(problemsWith({ phase: 'Running', readyReplicas: 1 })).toMatchObject([
    { causeReason: 'NoMatchingTasks' },
  ]);
});
