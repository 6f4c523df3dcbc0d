// @module-tag ci
/** Tests the job controller against the real API server, including crashes between two writes. */
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Event, Job, PriorityClass, Task } from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import type { Client } from '../../../../client/client.ts';
import { interceptClient } from '../../../../client/client-interceptor.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { type Fault, FaultyClient } from '../../../../client/testing/index.ts';
import { JobMemory, reconcileJob } from '../../../../controllers/workloads/job/reconcile.ts';
import { type Clock, sleep, systemClock, VirtualClock } from '../../../../lib/clock.ts';
import { patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const web = { namespace: 'default', name: 'web' };
const containers = [{ name: 'main', command: ['sleep', '1d'] }];

let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  await plane.addNode('n1');
});

afterEach(() => plane.stop());

async function createJob(spec: Record<string, unknown>): Promise<Job> {
  const template = { metadata: { labels: { app: 'web' } }, spec: { containers } };
  return plane.client.create(Job, { metadata: { ...web }, spec: { template, ...spec } as never });
}

async function expectTasks(...names: string[]): Promise<void> {
  await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(names), patience);
}

async function expectStatus(status: Partial<Job['status']>): Promise<void> {
  await vi.waitFor(async () => {
    expect((await plane.client.get(Job, web)).status).toMatchObject(status);
  }, patience);
}

describe('a service', () => {
  test('gets tasks with an owner, labels and an index, and reports its status', async () => {
    plane.startControllers();
    const job = await createJob({ type: 'Service', replicas: 2 });
    await expectTasks('web-0-0', 'web-1-0');
    const [task] = await plane.tasks();
    expect(task?.metadata.labels).toMatchObject({
      app: 'web',
      'gantry.dev/job': 'web',
      'gantry.dev/index': '0',
    });
    expect(task?.metadata.ownerReferences).toMatchObject([
      { kind: 'Job', uid: job.metadata.uid, controller: true },
    ]);
    expect(task?.spec).toMatchObject({ job: 'web', index: 0, attempt: 0 });
    await plane.report(['web-0-0', 'web-1-0'], 'Running');
    await expectStatus({ phase: 'Running', replicas: 2, readyReplicas: 2, updatedReplicas: 2 });
    const { status } = await plane.client.get(Job, web);
    expect(isConditionTrue(status.conditions, 'Available')).toBe(true);
  });

  test('records an event for the tasks that it creates', async () => {
    plane.startControllers();
    await createJob({ type: 'Service', replicas: 2 });
    await vi.waitFor(async () => {
      const { items } = await plane.client.list(Event, { namespace: 'default' });
      const said = items.filter(({ reason }) => reason === 'SuccessfulCreate').map(({ message }) => message);
      expect(said.join()).toContain('Created 2 tasks: web-0-0, web-1-0');
    }, patience);
  });

  test('rolls out a new template one task at a time', async () => {
    plane.startControllers();
    await createJob({ type: 'Service', replicas: 2 });
    await expectTasks('web-0-0', 'web-1-0');
    await plane.report(['web-0-0', 'web-1-0'], 'Running');
    await expectStatus({ readyReplicas: 2 });
    const body = {
      spec: { template: { spec: { containers: [{ name: 'main', command: ['sleep', '2d'] }] } } },
    };
    await plane.client.patch(Job, web, { type: 'merge', body });
    await expectTasks('web-0-0', 'web-0-1', 'web-1-0');
    await plane.report(['web-0-1'], 'Running');
    await expectTasks('web-0-0', 'web-0-1', 'web-1-0', 'web-1-1');
    await plane.end('web-0-0', 'web-1-0');
    await plane.report(['web-1-1'], 'Running');
    await expectTasks('web-0-1', 'web-1-1');
    await expectStatus({ phase: 'Running', readyReplicas: 2, updatedReplicas: 2 });
  });

  test('causes no more writes once it reaches the desired state', async () => {
    plane.startControllers();
    await createJob({ type: 'Service', replicas: 2 });
    await expectTasks('web-0-0', 'web-1-0');
    await plane.report(['web-0-0', 'web-1-0'], 'Running');
    await expectStatus({ readyReplicas: 2 });
    // On a busy machine the last legitimate write may still be in flight, so retry. A controller that keeps
    // writing never passes.
    await vi.waitFor(async () => {
      const before = await plane.client.get(Job, web);
      await sleep(systemClock, 500);
      const after = await plane.client.get(Job, web);
      expect(after.metadata.resourceVersion).toBe(before.metadata.resourceVersion);
    }, patience);
  });

  test('that is recreated with the same name does not adopt the tasks of its predecessor', async () => {
    plane.startControllers();
    await createJob({ type: 'Service', replicas: 1 });
    await expectTasks('web-0-0');
    await plane.report(['web-0-0'], 'Running');
    await plane.client.delete(Job, web);
    const again = await createJob({ type: 'Service', replicas: 1 });
    // The old task is still stopping.
    await vi.waitFor(async () => {
      const owners = (await plane.tasks()).map(({ metadata }) => [
        metadata.name,
        metadata.ownerReferences?.[0]?.uid,
      ]);
      expect(owners).toContainEqual(['web-0-1', again.metadata.uid]);
    }, patience);
  });
});

describe('a batch job', () => {
  test('completes when every index has succeeded, and keeps its tasks', async () => {
    plane.startControllers();
    await createJob({ completions: 3, parallelism: 2 });
    await expectTasks('web-0-0', 'web-1-0');
    await plane.report(['web-0-0', 'web-1-0'], 'Succeeded');
    await expectTasks('web-0-0', 'web-1-0', 'web-2-0');
    await plane.report(['web-2-0'], 'Succeeded');
    await expectStatus({ phase: 'Complete', succeeded: 3, completedIndexes: '0-2' });
    await expectTasks('web-0-0', 'web-1-0', 'web-2-0');
  });

  test('fails when it exceeds backoffLimit, and deletes its remaining tasks', async () => {
    plane.startControllers();
    await createJob({ completions: 2, backoffLimit: 0 });
    await expectTasks('web-0-0', 'web-1-0');
    await plane.report(['web-0-0'], 'Failed');
    await expectStatus({ phase: 'Failed', failed: 1 });
    await expectTasks('web-0-0');
  });

  test('is deleted with all its tasks when its TTL expires', async () => {
    plane.startControllers();
    await createJob({ completions: 1, ttlSecondsAfterFinished: 0 });
    await expectTasks('web-0-0');
    await plane.report(['web-0-0'], 'Succeeded');
    await expectTasks();
    await expect(plane.client.get(Job, web)).rejects.toMatchObject({ reason: 'NotFound' });
  });
});

/**
 * Crashes the controllers at their nth Task API call, then restarts them with the same fault, which they may
 * or may not reach again.
 */
async function withCrashes(fault: Fault, nth: number): Promise<void> {
  const lives: FaultyClient[] = [];
  const wrap = (client: Client): Client => {
    const life = new FaultyClient(client).inject({ fault, kind: 'Task', nth });
    lives.push(life);
    return life.client;
  };
  plane.startControllers(wrap);
  await vi.waitFor(() => expect(lives[0]?.crashed).toBe(true), patience);
  await plane.stopControllers();
  plane.startControllers(wrap);
  await new Promise((resolve) => setTimeout(resolve, 100));
  await plane.stopControllers();
}

/** Calls 1 and 2 are the informer's list and watch, call 3 is the live read, and the writes follow. */
describe.each<[Fault, number]>([
  ['crashAfter', 3],
  ['crashBefore', 4],
  ['crashAfter', 4],
  ['crashBefore', 5],
  ['crashAfter', 5],
  ['crashAfter', 6],
])('controllers that crash (%s at Task API call %i)', (fault, nth) => {
  test('still create all tasks of a new service', async () => {
    await createJob({ type: 'Service', replicas: 4 });
    await withCrashes(fault, nth);
    plane.startControllers();
    await expectTasks('web-0-0', 'web-1-0', 'web-2-0', 'web-3-0');
    await expectStatus({ replicas: 4, updatedReplicas: 4 });
  });

  test('still converge on a service that was scaled down and updated together', async () => {
    plane.startControllers();
    await createJob({ type: 'Service', replicas: 4 });
    await expectTasks('web-0-0', 'web-1-0', 'web-2-0', 'web-3-0');
    await plane.stopControllers();
    const body = { spec: { replicas: 2, template: { metadata: { labels: { version: '2' } } } } };
    await plane.client.patch(Job, web, { type: 'merge', body });
    await withCrashes(fault, nth);
    plane.startControllers();
    await expectStatus({ replicas: 2, updatedReplicas: 2 });
    expect((await plane.tasks()).map(({ spec }) => spec.index)).toEqual([0, 1]);
  });
});

/**
 * Runs one reconcile with a cache that holds the given job and tasks, regardless of what the API server has.
 */
function reconcileOnce(
  job: Job,
  tasks: Task[],
  memory: JobMemory,
  client = plane.client,
  clock: Clock = systemClock,
): Promise<unknown> {
  const context = {
    key: 'default/web',
    client,
    clock,
    events: { record: () => {} },
    cache: () => ({ ownedBy: () => tasks }),
  };
  return reconcileJob(job, context as unknown as ReconcileContext, memory);
}

describe('a service whose new tasks are rejected', () => {
  async function updateToMissingClass(update: Record<string, unknown>): Promise<void> {
    plane.startControllers();
    await createJob({ type: 'Service', replicas: 2, update });
    await expectTasks('web-0-0', 'web-1-0');
    await plane.report(['web-0-0', 'web-1-0'], 'Running');
    await expectStatus({ readyReplicas: 2, updatedReplicas: 2 });
    const body = { spec: { template: { spec: { priorityClassName: 'missing' } } } };
    await plane.client.patch(Job, web, { type: 'merge', body });
  }

  test('reports ReplicaFailure until a task is created', async () => {
    await updateToMissingClass({});
    const failure = expect.objectContaining({
      type: 'ReplicaFailure',
      status: 'True',
      reason: 'Invalid',
      message: expect.stringContaining('"missing"'),
    });
    await expectStatus({
      readyReplicas: 1,
      updatedReplicas: 0,
      conditions: expect.arrayContaining([failure]),
    });
    await plane.client.create(PriorityClass, { metadata: { name: 'missing' }, value: 1 });
    await expectStatus({ updatedReplicas: 1, conditions: expect.not.arrayContaining([failure]) });
  });

  test('reverts to the previous template after the progress deadline', async () => {
    await updateToMissingClass({ progressDeadlineSeconds: 1, autoRevert: true });
    await vi.waitFor(async () => {
      const { spec } = await plane.client.get(Job, web);
      expect(spec.template.spec.priorityClassName).toBeUndefined();
    }, patience);
  });
});

test('a delayed create request does not duplicate an AtMostOnce task', async () => {
  await createJob({ runPolicy: 'AtMostOnce' });
  let arrive = async (): Promise<unknown> => undefined;
  const slow = interceptClient(plane.client, {
    call: ({ verb }, proceed) => {
      if (verb !== 'create' && verb !== 'transact') return proceed();
      arrive = proceed;
      return Promise.reject(new ApiError('Timeout', 'timed out waiting for a response'));
    },
  });
  const reconcile = async (client: Client): Promise<unknown> =>
    reconcileOnce(await plane.client.get(Job, web), [], new JobMemory(), client);
  await expect(reconcile(slow)).rejects.toThrow('timed out waiting for a response');
  await reconcile(plane.client);
  await arrive().catch(() => {});
  expect(await plane.tasks()).toHaveLength(1);
});

describe('tasks that are too large together for one transaction', () => {
  const metadata = { annotations: { large: 'x'.repeat(50_000) } };
  const large = { type: 'Service', replicas: 63, template: { metadata, spec: { containers } } };

  test('are created one by one', async () => {
    await reconcileOnce(await createJob(large), [], new JobMemory());
    expect(await plane.tasks()).toHaveLength(63);
  });

  test('are created in several transactions if the job is AtMostOnce', async () => {
    plane.startControllers();
    await createJob({ ...large, runPolicy: 'AtMostOnce' });
    await expectStatus({ replicas: 63 });
  });
});

test('a lost task that reports again just before its deletion is not duplicated', async () => {
  plane.startControllers();
  await createJob({ type: 'Service' });
  await expectTasks('web-0-0');
  await plane.report(['web-0-0'], 'Running');
  await plane.stopControllers();
  const conditions = [{ type: 'Disconnected', status: 'True', lastTransitionTime: '2020-01-01T00:00:00Z' }];
  const body = { status: { phase: 'Unknown', conditions } };
  const key = { namespace: 'default', name: 'web-0-0' };
  const lost = await plane.client.patch(Task, key, { type: 'merge', body }, { subresource: 'status' });
  const client = interceptClient(plane.client, {
    call: async ({ verb }, proceed) => {
      if (verb === 'delete') await plane.report(['web-0-0'], 'Running');
      return proceed();
    },
  });
  await reconcileOnce(await plane.client.get(Job, web), [lost], new JobMemory(), client);
  expect(await plane.taskNames()).toEqual(['web-0-0']);
});

test('the controller does not write the unchanged status of a batch job', async () => {
  await reconcileOnce(await createJob({ suspend: true }), [], new JobMemory());
  const { client, calls } = new FaultyClient(plane.client);
  await reconcileOnce(await plane.client.get(Job, web), [], new JobMemory(), client);
  expect(calls).toEqual([]);
});

test('a job is still reconciled after a restore of the store discards its latest status', async () => {
  const job = await createJob({ type: 'Service', replicas: 1 });
  const [memory, clock] = [new JobMemory(), new VirtualClock()];
  const restored = () => reconcileOnce(job, [], memory, plane.client, clock);
  await restored();
  await plane.end('web-0-0');
  await clock.advance(60_000);
  await restored();
  expect(await plane.taskNames()).toEqual(['web-0-0']);
});

describe('a controller with a stale task cache', () => {
  async function reconcileSeeing(tasks: Task[]): Promise<void> {
    await reconcileOnce(await plane.client.get(Job, web), tasks, new JobMemory());
  }

  test('does not duplicate a task that is missing from the cache', async () => {
    plane.startControllers();
    await createJob({ type: 'Service', replicas: 1 });
    await expectTasks('web-0-0');
    await plane.report(['web-0-0'], 'Failed');
    await expectTasks('web-0-1');
    await plane.stopControllers();
    await reconcileSeeing([]);
    expect(await plane.taskNames()).toEqual(['web-0-1']);
  });

  test('creates the missing tasks even if another controller already created the rest', async () => {
    const job = await createJob({ type: 'Service', replicas: 7 });
    // Make the live read stale too.
    const client = interceptClient(plane.client, {
      call: async ({ verb, resource }, proceed) =>
        verb === 'list' && resource === Task ? ({ metadata: {}, items: [] } as never) : proceed(),
    });
    await reconcileOnce(job, [], new JobMemory(), client);
    await plane.end('web-1-0', 'web-4-0');
    const kept = (await plane.tasks()).map(({ metadata }) => metadata.uid);
    await reconcileOnce(await plane.client.get(Job, web), [], new JobMemory(), client);
    const tasks = await plane.tasks();
    expect(tasks.map(({ spec }) => spec.index)).toEqual([0, 1, 2, 3, 4, 5, 6]);
    expect(tasks.map(({ metadata }) => metadata.uid)).toEqual(expect.arrayContaining(kept));
  });

  test('does not delete a task whose node has become reachable again', async () => {
    plane.startControllers();
    await createJob({ type: 'Service', replicas: 1 });
    await expectTasks('web-0-0');
    await plane.report(['web-0-0'], 'Running');
    await plane.stopControllers();
    const [running] = await plane.tasks();
    const lost = {
      ...running,
      status: {
        phase: 'Unknown',
        conditions: [{ type: 'Disconnected', status: 'True', lastTransitionTime: '2020-01-01T00:00:00Z' }],
      },
    } as Task;
    await reconcileSeeing([lost]);
    const [task] = await plane.tasks();
    expect(task?.metadata.deletionTimestamp).toBeUndefined();
    expect(await plane.taskNames()).toEqual(['web-0-0']);
  });
});
