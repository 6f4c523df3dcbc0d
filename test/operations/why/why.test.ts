/** Tests `gantry why` for a user who may read one namespace but not the whole cluster. */

import { afterAll, beforeAll, expect, test } from 'vitest';
import { Ingress, Job, RoleBinding, Task, Workflow } from '../../../api/kinds/resources.ts';
import { explanationText } from '../../../cli/why/explanation-text.ts';
import type { Client } from '../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import { explain } from '../../../operations/why/explain.ts';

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
  const warnings: string[] = [];
  const onWarning = (message: string) => warnings.push(message);
  const explanation = await explain({ kind, name, text: name }, { client, clock, namespace, onWarning });
  expect(warnings).toHaveLength(1);
  return explanationText(explanation, clock.now());
}

const spec = { containers: [{ name: 'main', command: ['true'] }] };

test("for a task, why shows the scheduler's pending message", async () => {
  const task = await cluster.client.create(Task, { metadata: { namespace, name: 'web' }, spec });
  const pending = { message: '0/3 nodes are available', reason: 'Unschedulable', since: lastTransitionTime };
  await cluster.client.updateStatus(Task, { ...task, status: { ...task.status, pending } });
  expect(await whyOutput(Task.kind, 'web')).toBe('task default/web is Pending: 0/3 nodes are available\n');
});

test("for a queued job, why shows the queue's admission message", async () => {
  const job = await cluster.client.create(Job, {
    metadata: { namespace, name: 'training' },
    spec: { template: { spec } },
  });
  const message = 'Queue research lets in 5 of 20 tasks.';
  const conditions = [{ type: 'Admitted', status: 'False', reason: 'Full', message, lastTransitionTime }];
  const body = { status: { conditions } };
  await cluster.client.patch(Job, job.metadata, { type: 'merge', body }, { subresource: 'status' });
  expect(await whyOutput(Job.kind, 'training')).toBe(`job default/training is waiting: ${message}\n`);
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
  const { clock } = cluster;
  const reference = { group: Workflow.group, kind: Workflow.kind, name: 'etl', text: 'workflow/etl' };
  const text = explanationText(
    await explain(reference, { client, clock, namespace, onWarning() {} }),
    clock.now(),
  );
  expect(text.replaceAll(/ +/g, ' ').split('\n')).toEqual([
    'workflow default/etl is Running',
    ' fetch Running run: gantry why job/etl-fetch',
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
  const { clock } = cluster;
  const reference = { group: Ingress.group, kind: Ingress.kind, name: 'shop', text: 'ingress/shop' };
  const text = async () =>
    explanationText(await explain(reference, { client, clock, namespace, onWarning() {} }), clock.now());
  expect(await text()).toBe(`ingress default/shop has no address\n  ${problem}\n`);
  const annotations = { 'gantry.dev/problems': null, 'gantry.dev/ready-backends': '1/2' };
  await cluster.client.patch(Ingress, key, { type: 'merge', body: { metadata: { annotations } } });
  const status = { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } };
  await cluster.client.patch(Ingress, key, { type: 'merge', body: { status } }, { subresource: 'status' });
  expect(await text()).toBe('ingress default/shop is at 192.0.2.1; ready backends: 1/2\n');
});
