/** What `gantry why` says to those who may read their namespace, and not the whole cluster. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Job, RoleBinding, Task } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../cluster/testing/test-cluster.ts';
import type { Output } from '../../../lib/terminal/output.ts';
import { whyQueued } from '../../../operations/why/queue-why.ts';
import { why } from '../../../operations/why/task-why.ts';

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

async function told(ask: (output: Output) => Promise<number>): Promise<string> {
  let text = '';
  const output = { out: (part: string) => (text += part), err: () => {}, isTerminal: false, colours: false };
  expect(await ask(output)).toBe(0);
  return text;
}

const spec = { containers: [{ name: 'main', command: ['true'] }] };

test('of a task, they are told what its scheduler has said', async () => {
  const task = await cluster.client.create(Task, { metadata: { namespace, name: 'web' }, spec });
  const pending = { message: '0/3 nodes are available', reason: 'Unschedulable', since: lastTransitionTime };
  await cluster.client.updateStatus(Task, { ...task, status: { ...task.status, pending } });
  expect(await told((output) => why({ client, json: false, task: task.metadata }, output))).toBe(
    'task default/web is Pending: 0/3 nodes are available\n',
  );
});

test('of a job in a queue, they are told what the queue has said', async () => {
  const job = await cluster.client.create(Job, {
    metadata: { namespace, name: 'training' },
    spec: { template: { spec } },
  });
  const message = 'Queue research lets in 5 of 20 tasks.';
  const conditions = [{ type: 'Admitted', status: 'False', reason: 'Full', message, lastTransitionTime }];
  const body = { status: { conditions } };
  await cluster.client.patch(Job, job.metadata, { type: 'merge', body }, { subresource: 'status' });
  expect(await told((output) => whyQueued({ client, json: false, job: job.metadata }, output))).toBe(
    `job default/training waits: ${message}\n`,
  );
});
