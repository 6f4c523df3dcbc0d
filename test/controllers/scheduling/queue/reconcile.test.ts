// @module-tag ci
/**
 * Tests queues against the real API server with all controllers: admission, reclaiming, and that no limit is
 * ever exceeded.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { frameworkLabel, queueLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import { Framework, Job, Node, Queue, Task } from '../../../../api/kinds/resources.ts';
import { isTerminal } from '../../../../api/kinds/tasks/task-phase.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import { interceptClient } from '../../../../client/client-interceptor.ts';
import { whenItCounts } from '../../../../controllers/scheduling/queue/reconcile.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
});
afterEach(() => plane.stop());

const createQueue = (name: string, spec: Partial<Queue['spec']>): Promise<Queue> =>
  plane.client.create(Queue, { metadata: { name }, spec });

function createJob(name: string, queue: string, spec: object = {}, cpu = '1'): Promise<Job> {
  const containers = [{ name: 'main', command: ['sleep', '1d'], resources: { requests: { cpu } } }];
  return plane.client.create(Job, {
    metadata: { namespace: 'default', name },
    spec: { type: 'Service', queue, template: { spec: { containers } }, ...spec } as never,
  });
}

const jobNamed = (name: string): Promise<Job> => plane.client.get(Job, { namespace: 'default', name });

async function expectTasks(...names: string[]): Promise<void> {
  await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(names), patience);
}

test('a job waits until its queue has capacity, and reports that it is queued', async () => {
  await createQueue('small', { limit: { cpu: '2' } });
  plane.startControllers();
  await createJob('a', 'small', { replicas: 2 });
  await expectTasks('a-0-0', 'a-1-0');
  await createJob('b', 'small');
  await vi.waitFor(async () => {
    const { phase, conditions } = (await jobNamed('b')).status;
    expect(phase).toBe('Queued');
    expect(conditions).toContainEqual(
      expect.objectContaining({
        type: 'Admitted',
        status: 'False',
        message: 'Queue small admitted 0 of 1 tasks.',
      }),
    );
  }, patience);
  const status = { used: { cpu: '2', pods: '2' }, admitted: 2, waiting: 1 };
  await vi.waitFor(
    async () => expect(await plane.client.get(Queue, { name: 'small' })).toMatchObject({ status }),
    patience,
  );
  await plane.client.delete(Job, { namespace: 'default', name: 'a' });
  await expectTasks('b-0-0');
  await vi.waitFor(
    async () => expect(isConditionTrue((await jobNamed('b')).status.conditions, 'Admitted')).toBe(true),
    patience,
  );
});

test.each([0, 2])('autoscaling from %i tasks wakes the queue controller', async (replicas) => {
  await createQueue('small', {});
  const job = await createJob('web', 'small', { scale: { min: 0, max: 3 } });
  const scaledTo = (count: number) =>
    ({ ...job, status: { ...job.status, scale: { replicas: count } } }) as Job;
  const wakes = (count: number) =>
    whenItCounts({ type: 'updated', old: scaledTo(replicas), object: scaledTo(count) });
  expect([wakes(replicas), wakes(replicas + 1)]).toEqual([false, true]);
});

test("borrowed capacity is reclaimed for its owner once the borrower's tasks have terminated", async () => {
  await createQueue('owner', { guaranteed: { cpu: '2' } });
  await createQueue('guest', {});
  plane.startControllers();
  await createJob('guest', 'guest', { replicas: 3 });
  await expectTasks('guest-0-0', 'guest-1-0');
  await createJob('owner', 'owner');
  await expectTasks('guest-0-0', 'owner-0-0');
});

test('a rollout to larger tasks waits for the queue and continues with as many as it admits', async () => {
  await createQueue('small', { limit: { cpu: '2' } });
  plane.startControllers();
  await createJob('a', 'small', { replicas: 2 });
  await expectTasks('a-0-0', 'a-1-0');
  const containers = [{ name: 'main', command: ['sleep', '2d'], resources: { requests: { cpu: '2' } } }];
  const body = { spec: { template: { spec: { containers } } } };
  await plane.client.patch(Job, { namespace: 'default', name: 'a' }, { type: 'merge', body });
  await vi.waitFor(async () => {
    const tasks = await plane.tasks();
    expect(tasks.map(({ spec }) => spec.containers[0]?.resources?.requests?.['cpu'])).toEqual(['2']);
  }, patience);
});

test('a waiting service is admitted once its requests are lowered, even if status updates are slow', async () => {
  await createQueue('small', { limit: { cpu: '1' } });
  plane.startControllers((client) =>
    interceptClient(client, {
      call: async ({ verb }, proceed) => {
        if (verb === 'updateStatus') await new Promise((resolve) => setTimeout(resolve, 200));
        return proceed();
      },
    }),
  );
  const { metadata } = await createJob('a', 'small', {}, '2');
  await vi.waitFor(async () => expect((await jobNamed('a')).status.observedGeneration).toBe(1), patience);
  const containers = [{ name: 'main', command: ['sleep', '1d'], resources: { requests: { cpu: '500m' } } }];
  const body = { spec: { template: { spec: { containers } } } };
  await plane.client.patch(Job, metadata, { type: 'merge', body });
  await expectTasks('a-0-0');
});

test('an admission is not applied to a new job with the same name', async () => {
  await createQueue('large', {});
  await createQueue('small', { limit: { cpu: '1' } });
  const { metadata } = await createJob('a', 'large', { replicas: 5 });
  let isReplaced = false;
  plane.startControllers((client) =>
    interceptClient(client, {
      call: async ({ verb }, proceed) => {
        if (verb === 'transact' && !isReplaced) {
          isReplaced = true;
          await plane.client.delete(Job, metadata);
          await createJob('a', 'small', { replicas: 5 });
        }
        return proceed();
      },
    }),
  );
  await expectTasks('a-0-0');
  expect((await jobNamed('a')).status.admission?.tasks).toBe(1);
});

test('every admission updates the Queue, so that a concurrent admission from stale data conflicts', async () => {
  await createQueue('small', { limit: { cpu: '1' } });
  const { metadata } = await createJob('a', 'small');
  const queue = () => plane.client.get(Queue, { name: 'small' });
  plane.startControllers();
  await expectTasks('a-0-0');
  await createJob('b', 'small');
  await vi.waitFor(async () => expect((await queue()).status.waiting).toBe(1), patience);
  await plane.stopControllers();
  const before = await queue();
  await plane.client.delete(Job, metadata);
  await plane.client.delete(Task, { namespace: 'default', name: 'a-0-0' });
  await createJob('c', 'small');
  plane.startControllers();
  const next = expect.stringMatching(/^[bc]-0-0$/);
  await vi.waitFor(async () => expect(await plane.taskNames()).toEqual([next]), patience);
  const { status, metadata: after } = await queue();
  expect(status).toMatchObject({ used: before.status.used, admitted: 1, waiting: 1 });
  expect(after.resourceVersion).not.toBe(before.metadata.resourceVersion);
});

test('a queue admits more jobs than fit into one transaction', async () => {
  await createQueue('large', {});
  for (let serial = 0; serial < 120; serial++) await createJob(`job-${serial}`, 'large');
  plane.startControllers();
  await vi.waitFor(async () => expect(await plane.taskNames()).toHaveLength(120), patience);
});

test('a deleted queue admits nothing and is removed when its jobs have no tasks', async () => {
  await createQueue('old', {});
  plane.startControllers();
  const { metadata } = await createJob('a', 'old');
  await expectTasks('a-0-0');
  await plane.client.delete(Queue, { name: 'old' });
  await createJob('b', 'old');
  await vi.waitFor(async () => expect((await jobNamed('b')).status.phase).toBe('Queued'), patience);
  expect(await plane.taskNames()).toEqual(['a-0-0']);
  await plane.client.delete(Job, metadata);
  await vi.waitFor(async () => expect((await plane.client.list(Queue)).items).toEqual([]), patience);
  expect(await plane.taskNames()).toEqual([]);
});

test('a job reports that its queue does not exist, and starts once it is created', async () => {
  plane.startControllers();
  await createJob('a', 'late');
  await vi.waitFor(async () => {
    const message =
      'Queue late has not processed this job yet. If this persists, check that the Queue exists.';
    expect((await jobNamed('a')).status.conditions).toContainEqual(expect.objectContaining({ message }));
  }, patience);
  await createQueue('late', {});
  await expectTasks('a-0-0');
});

test('no queue exceeds its limit while jobs are created and deleted', async () => {
  const limits = { left: 3, right: 5 };
  for (const [name, cpu] of Object.entries(limits))
    await createQueue(name, { guaranteed: { cpu: '2' }, limit: { cpu: String(cpu) } });
  const abort = new AbortController();
  const most: Record<string, number> = {};
  const { metadata } = await plane.client.list(Task);
  const followed = (async () => {
    const live = new Map<string, Task>();
    const events = plane.client.watch(Task, {
      resourceVersion: metadata.resourceVersion,
      signal: abort.signal,
    });
    for await (const event of events) {
      if (event.type === 'BOOKMARK') continue;
      const task = event.object as Task;
      if (event.type === 'DELETED' || isTerminal(task.status.phase)) live.delete(task.metadata.uid ?? '');
      else live.set(task.metadata.uid ?? '', task);
      const used: Record<string, number> = {};
      for (const {
        metadata: { labels = {} },
        spec,
      } of live.values()) {
        const queue = labels['gantry.dev/queue'] ?? '';
        used[queue] = (used[queue] ?? 0) + Number(spec.containers[0]?.resources?.requests?.['cpu']);
      }
      for (const [queue, cpu] of Object.entries(used)) most[queue] = Math.max(most[queue] ?? 0, cpu);
    }
  })().catch(() => {});
  plane.startControllers();
  for (let turn = 0; turn < 12; turn++) {
    const queue = turn % 2 === 0 ? 'left' : 'right';
    await createJob(`job-${turn}`, queue, { replicas: 1 + (turn % 4) }, String(1 + (turn % 3)));
    if (turn >= 4) await plane.client.delete(Job, { namespace: 'default', name: `job-${turn - 4}` });
    const names = await plane.taskNames();
    await plane.report(names.slice(0, 1), 'Running').catch(() => {});
    await new Promise((resolve) => setTimeout(resolve, 60));
  }
  await vi.waitFor(async () => {
    const queues = (await plane.client.list(Queue)).items;
    expect(queues.every(({ status }) => status.admitted > 0)).toBe(true);
  }, patience);
  abort.abort();
  await followed;
  expect(most['left']).toBeGreaterThan(0);
  expect(most['left']).toBeLessThanOrEqual(limits.left);
  expect(most['right']).toBeLessThanOrEqual(limits.right);
});

test('a task that a Mesos framework launched counts against the queue until it finishes', async () => {
  const { client } = plane;
  const framework = await client.create(Framework, { metadata: { namespace: 'default', name: 'fw' } });
  await createQueue('small', { limit: { cpu: '2' } });
  const key = { namespace: 'default', name: 'fw-1' };
  const containers = [{ name: 'main', command: ['sleep'], resources: { requests: { cpu: '1' } } }];
  await client.create(Task, {
    metadata: {
      ...key,
      labels: { [queueLabel]: 'small', [frameworkLabel]: 'fw' },
      ownerReferences: [ownerReference(framework)],
    },
    spec: { schedulerName: 'frameworks', containers } as never,
  });
  plane.startControllers();
  await createJob('a', 'small', { replicas: 2 });
  const used = async () => (await client.get(Queue, { name: 'small' })).status.used['cpu'];
  await vi.waitFor(async () => expect(await used()).toBe('2'), patience);
  expect((await jobNamed('a')).status.admission?.tasks).toBe(1);
  const body = { status: { phase: 'Failed' } };
  await client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' });
  await vi.waitFor(async () => expect((await jobNamed('a')).status.admission?.tasks).toBe(2), patience);
});

test('a job that fits on no node preempts nothing, says why, and does not hold up the next job', async () => {
  await createQueue('team', { guaranteed: { cpu: '1' } });
  await createQueue('spare', {});
  plane.startControllers();
  await createJob('borrower', 'spare');
  await expectTasks('borrower-0-0');
  const containers = [{ name: 'main', command: ['true'], resources: { requests: { cpu: '1' } } }];
  await createJob('typo', 'team', { template: { spec: { containers, nodeSelector: { disk: 'sdd' } } } });
  await vi.waitFor(async () => {
    const { conditions, problem, waiting } = (await jobNamed('typo')).status;
    expect(waiting?.reason).toBe('Unschedulable');
    const message = expect.stringContaining('no node or node pool matches its nodeSelector');
    expect(conditions).toContainEqual(
      expect.objectContaining({ type: 'Admitted', reason: 'NoNodeFits', message }),
    );
    expect(problem).toMatchObject({ reason: 'Unschedulable', message });
  }, patience);
  await expectTasks('borrower-0-0');
  await createJob('good', 'team');
  await expectTasks('good-0-0');
  await plane.client.delete(Job, { namespace: 'default', name: 'good' });
  await plane.client.patch(
    Node,
    { name: 'n1' },
    { type: 'merge', body: { metadata: { labels: { disk: 'sdd' } } } },
  );
  await expectTasks('typo-0-0');
  await vi.waitFor(async () => expect((await jobNamed('typo')).status.problem).toBeUndefined(), patience);
});
