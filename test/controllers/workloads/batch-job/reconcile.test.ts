/**
 * Tests batch/v1 Jobs against the real API server, with their controller, Gantry's job controller and
 * simulated node agents.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { BatchJob, Event, Job, Task } from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { controllerOf, timestamp } from '../../../../api/meta/object-meta.ts';
import type { ControllerRuntime } from '../../../../client/runtime.ts';
import type { TestCluster } from '../../../../cluster/testing/test-cluster.ts';
import { batchJobController } from '../../../../controllers/workloads/batch-job/reconcile.ts';
import { lastWrite } from '../../last-write.ts';
import { WorkloadCluster } from '../kubernetes/workload-cluster.ts';

const namespace = 'default';
const key = { namespace, name: 'once' };

let workloads: WorkloadCluster;
let cluster: TestCluster;
let runtime: ControllerRuntime;

beforeEach(async () => {
  workloads = await WorkloadCluster.start(batchJobController());
  ({ cluster, runtime } = workloads);
});
afterEach(() => workloads.stop());

const create = (spec: object = {}): Promise<BatchJob> => {
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'main', image: 'v1' }] } };
  return cluster.client.create(BatchJob, { metadata: { ...key }, spec: { template, ...spec } as never });
};
const read = (): Promise<BatchJob> => cluster.client.get(BatchJob, key);
const patch = (spec: object): Promise<BatchJob> =>
  cluster.client.patch(BatchJob, key, { type: 'merge', body: { spec } });
const pods = async (): Promise<Task[]> => (await cluster.client.list(Task, { namespace })).items;

/** Returns the exit code for a task, or undefined if the task keeps running. */
type Ends = (task: Task) => number | undefined;

/**
 * Simulates one step of the node agents: removes terminating tasks, starts pending tasks, and finishes
 * running tasks with the exit code from `ends`.
 */
async function runPods(ends: Ends): Promise<void> {
  for (const task of await pods()) {
    const { metadata, status } = task;
    const { name } = metadata;
    if (metadata.deletionTimestamp !== undefined) await cluster.endTasks(name);
    else if (status.phase === 'Pending') {
      await cluster.client.commit({ mode: 'Incremental', binds: [{ namespace, name, node: 'n1' }] });
      await report(name, { phase: 'Running', startTime: timestamp(cluster.clock.now()) });
    } else if (status.phase === 'Running') {
      const exitCode = ends(task);
      if (exitCode === undefined) continue;
      const terminated = { exitCode, reason: exitCode === 0 ? 'Completed' : 'Error' };
      const main = { name: 'main', image: 'v1', ready: false, restartCount: 0, state: { terminated } };
      const finishTime = timestamp(cluster.clock.now());
      const phase = exitCode === 0 ? 'Succeeded' : 'Failed';
      await report(name, { phase, finishTime, containerStatuses: [main] });
    }
  }
}

async function report(name: string, status: object): Promise<void> {
  const patched = { type: 'merge', body: { status } } as const;
  await cluster.client.patch(Task, { namespace, name }, patched, { subresource: 'status' });
}

/** Runs the pods until the Job has the given condition, like `kubectl wait`. */
const reached = (type: string, ends: Ends = () => 0): Promise<BatchJob> =>
  cluster.until(
    async (): Promise<BatchJob | undefined> => {
      await runPods(ends);
      const job = await read();
      return conditionOf(job.status.conditions, type)?.status === 'True' ? job : undefined;
    },
    { stepMs: 1000, limitMs: 3_600_000 },
  );

const indexOf = ({ spec }: Task): number => spec.index ?? -1;

test('a Job runs its pods to completion and reports the same status as Kubernetes', async () => {
  await create({ completions: 3, parallelism: 2 });
  await cluster.until(async () => (await read()).status.active === 2);
  const { status, metadata, spec } = await reached('Complete');
  expect(status).toMatchObject({ succeeded: 3, ready: 0, terminating: 0, uncountedTerminatedPods: {} });
  expect(status.active).toBeUndefined();
  expect(status.completionTime).toBeDefined();
  for (const type of ['SuccessCriteriaMet', 'Complete'])
    expect(conditionOf(status.conditions, type)).toMatchObject({
      reason: 'CompletionsReached',
      message: 'Reached expected number of succeeded pods',
    });
  const uid = metadata.uid ?? '';
  expect(spec.selector).toEqual({ matchLabels: { 'batch.kubernetes.io/controller-uid': uid } });
  const labels = { 'job-name': 'once', 'controller-uid': uid, 'batch.kubernetes.io/job-name': 'once' };
  for (const pod of await pods()) expect(pod.metadata.labels).toMatchObject(labels);
  expect((await pods()).length).toBe(3);
  expect(controllerOf(await cluster.client.get(Job, key))).toMatchObject({ apiVersion: 'batch/v1', uid });
});

test('a finished Job causes no writes and is deleted when its TTL expires', async () => {
  await create({ ttlSecondsAfterFinished: 3600 });
  await reached('Complete');
  await cluster.settle([runtime]);
  // Let pending writes finish before taking the baseline.
  await cluster.clock.advance(10_000);
  const before = await lastWrite(cluster.store);
  await cluster.clock.advance(3_000_000);
  await cluster.settle([runtime]);
  expect(await lastWrite(cluster.store)).toBe(before);
  await cluster.clock.advance(700_000);
  await cluster.until(async () => (await cluster.client.list(BatchJob, { namespace })).items.length === 0);
});

test('pods of an indexed Job receive their index', async () => {
  await create({ completionMode: 'Indexed', completions: 2, parallelism: 2 });
  await cluster.until(async () => (await pods()).length === 2);
  const [, second] = (await pods()).sort((left, right) => indexOf(left) - indexOf(right));
  const label = 'batch.kubernetes.io/job-completion-index';
  expect(second?.metadata.labels).toMatchObject({ [label]: '1' });
  expect(second?.metadata.annotations).toMatchObject({ [label]: '1' });
  expect(second?.spec.hostname).toBe('once-1');
  expect(second?.spec.containers[0]?.env).toMatchObject([
    { name: 'JOB_COMPLETION_INDEX', valueFrom: { fieldRef: { fieldPath: `metadata.labels['${label}']` } } },
  ]);
  expect((await reached('Complete')).status.completedIndexes).toBe('0,1');
});

test('a Job fails when its failures exceed backoffLimit', async () => {
  await create({ backoffLimit: 1 });
  const { status } = await reached('Failed', () => 1);
  expect(status.failed).toBe(2);
  expect(status.completionTime).toBeUndefined();
  expect(conditionOf(status.conditions, 'Failed')).toMatchObject({
    reason: 'BackoffLimitExceeded',
    message: 'Job has reached the specified backoff limit',
  });
});

test('a failed index does not block the other indexes', async () => {
  await create({ completionMode: 'Indexed', completions: 3, parallelism: 3, backoffLimitPerIndex: 1 });
  const { status } = await reached('Failed', (task) => (indexOf(task) === 1 ? 1 : 0));
  expect(status).toMatchObject({ completedIndexes: '0,2', failedIndexes: '1', succeeded: 2, failed: 2 });
  expect(conditionOf(status.conditions, 'Failed')?.reason).toBe('FailedIndexes');
});

test('a Job fails when its failed indexes exceed maxFailedIndexes', async () => {
  const limits = { backoffLimitPerIndex: 0, maxFailedIndexes: 0 };
  await create({ completionMode: 'Indexed', completions: 3, parallelism: 3, ...limits });
  const { status } = await reached('Failed', (task) => (indexOf(task) === 1 ? 1 : undefined));
  expect(conditionOf(status.conditions, 'Failed')?.reason).toBe('MaxFailedIndexesExceeded');
  expect(status.active).toBeUndefined();
});

test('the first matching podFailurePolicy rule applies', async () => {
  const rules = [
    { action: 'Ignore', onExitCodes: { operator: 'In', values: [3] } },
    { action: 'FailJob', onExitCodes: { containerName: 'main', operator: 'NotIn', values: [1, 2] } },
  ];
  await create({ backoffLimit: 0, podFailurePolicy: { rules } });
  const codes = [3, 3, 42];
  const { status } = await reached('Failed', () => codes.shift());
  expect(codes).toEqual([]);
  expect(status.failed).toBe(1);
  expect(conditionOf(status.conditions, 'Failed')).toMatchObject({
    reason: 'PodFailurePolicy',
    message: expect.stringMatching(
      /^Container main for pod default\/once-0-2 failed with exit code 42 matching FailJob rule at index 1$/,
    ),
  });
});

test('a success policy completes the Job while other pods are still running', async () => {
  const successPolicy = { rules: [{ succeededIndexes: '0,2', succeededCount: 1 }] };
  await create({ completionMode: 'Indexed', completions: 3, parallelism: 3, successPolicy });
  const { status } = await reached('Complete', (task) => (indexOf(task) === 2 ? 0 : undefined));
  expect(status).toMatchObject({ succeeded: 1, completedIndexes: '2' });
  expect(conditionOf(status.conditions, 'Complete')).toMatchObject({
    reason: 'SuccessPolicy',
    message: 'Matched rules at index 0',
  });
});

test('a success policy that needs every index is the reason of the completion', async () => {
  const successPolicy = { rules: [{ succeededCount: 2 }] };
  await create({ completionMode: 'Indexed', completions: 2, parallelism: 2, successPolicy });
  const { status } = await reached('Complete');
  for (const type of ['SuccessCriteriaMet', 'Complete'])
    expect(conditionOf(status.conditions, type)?.reason).toBe('SuccessPolicy');
});

/** Runs the pods for some seconds, and returns their names. */
async function podsAfter(seconds: number, ends: Ends): Promise<string[]> {
  const endMs = cluster.clock.now() + seconds * 1000;
  while (cluster.clock.now() < endMs) {
    await runPods(ends);
    await cluster.clock.advance(500);
    await cluster.settle([runtime]);
  }
  return (await pods()).map(({ metadata }) => metadata.name);
}

const secondFails: Ends = (task) => (indexOf(task) === 1 ? 1 : undefined);

test('a failure delays every new pod until a pod succeeds, and failed pods stay', async () => {
  await create({ completionMode: 'Indexed', completions: 5, parallelism: 2 });
  expect(await podsAfter(8, secondFails)).toEqual(['once-0-0', 'once-1-0']);
  // The first delay is 10 seconds, and the second 20.
  expect(await podsAfter(20, secondFails)).toEqual(['once-0-0', 'once-1-0', 'once-1-1']);
  expect(await podsAfter(2, (task) => (indexOf(task) === 0 ? 0 : undefined))).toEqual(
    expect.arrayContaining(['once-1-0', 'once-1-1', 'once-1-2', 'once-2-0']),
  );
});

test('with backoffLimitPerIndex, a failure delays only its own index', async () => {
  await create({ completionMode: 'Indexed', completions: 5, parallelism: 2, backoffLimitPerIndex: 3 });
  expect(await podsAfter(8, secondFails)).toEqual(['once-0-0', 'once-1-0', 'once-2-0']);
});

/** Deletes or evicts the only running pod, and waits until it is gone and the controllers are idle. */
async function disrupt(how: 'delete' | 'evict'): Promise<void> {
  await podsAfter(2, () => undefined);
  const { metadata } = (await pods()).find(({ status }) => status.phase === 'Running')!;
  const eviction = `/api/v1/namespaces/${namespace}/pods/${metadata.name}/eviction`;
  if (how === 'evict') await cluster.client.raw(eviction, { method: 'POST', body: {} });
  else await cluster.client.delete(Task, metadata);
  await cluster.clock.advance(1000);
  await cluster.settle([runtime]);
  await podsAfter(2, () => undefined);
}

test.each(['TerminatingOrFailed', 'Failed'])(
  'deleted and evicted pods count as failures with podReplacementPolicy %s',
  async (podReplacementPolicy) => {
    await create({ backoffLimit: 1, podReplacementPolicy });
    await disrupt('delete');
    expect((await read()).status).toMatchObject({ failed: 1, active: 1 });
    await disrupt('evict');
    const { status } = await reached('Failed', () => undefined);
    expect(status.failed).toBe(2);
    expect(conditionOf(status.conditions, 'Failed')?.reason).toBe('BackoffLimitExceeded');
  },
);

test('a rule for DisruptionTarget ignores an eviction, but not a deletion', async () => {
  const rules = [{ action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] }];
  await create({ podFailurePolicy: { rules } });
  await disrupt('evict');
  expect((await read()).status.failed).toBeUndefined();
  await disrupt('delete');
  expect((await reached('Complete')).status).toMatchObject({ succeeded: 1, failed: 1 });
});

test('the pods that a suspension deletes do not count as failures', async () => {
  await create({ backoffLimit: 0 });
  await podsAfter(2, () => undefined);
  await patch({ suspend: true });
  expect(await podsAfter(3, () => undefined)).toEqual([]);
  await patch({ suspend: false });
  expect((await reached('Complete')).status.failed).toBeUndefined();
});

test.each([
  [undefined, true],
  [false, false],
])('a template with enableServiceLinks %s gives its pods %s', async (enableServiceLinks, expected) => {
  const containers = [{ name: 'main', image: 'v1' }];
  await create({ template: { spec: { restartPolicy: 'Never', containers, enableServiceLinks } } });
  expect((await cluster.until(async () => (await pods())[0])).spec.enableServiceLinks).toBe(expected);
});

test('a work queue Job starts no pods after the first success and waits for the running ones', async () => {
  await create({ parallelism: 3 });
  await cluster.until(async () => (await read()).status.active === 3);
  const byIndex = new Map([
    [0, 0],
    [1, 1],
  ]);
  const { status } = await reached('Complete', (task) => byIndex.get(indexOf(task)) ?? lastOne());
  expect(status).toMatchObject({ succeeded: 2, failed: 1 });
  expect((await pods()).length).toBe(3);
});

let turns = 0;
/** Keeps the last pod running for 60 more steps, then lets it succeed. */
const lastOne = (): number | undefined => (++turns > 60 ? 0 : undefined);

test('a suspended Job has no pods, and its nodeSelector can change only before it first starts', async () => {
  await create({ suspend: true });
  expect((await reached('Suspended')).status.startTime).toBeUndefined();
  expect(await pods()).toEqual([]);
  await patch({ suspend: false, template: { spec: { nodeSelector: { zone: 'a' } } } });
  await cluster.until(async () => (await read()).status.active === 1);
  expect((await pods())[0]?.spec.nodeSelector).toEqual({ zone: 'a' });
  await patch({ suspend: true });
  await cluster.until(async () => {
    await runPods(() => undefined);
    return (await pods()).length === 0;
  });
  await expect(patch({ template: { spec: { nodeSelector: { zone: 'b' } } } })).rejects.toThrow(/immutable/);
  await patch({ suspend: false });
  const { status } = await reached('Complete');
  expect(conditionOf(status.conditions, 'Suspended')).toMatchObject({
    status: 'False',
    reason: 'JobResumed',
  });
});

test('a Job records its Completed event once', async () => {
  await create();
  await reached('Complete');
  await cluster.settle([runtime]);
  const { items } = await cluster.client.list(Event, { namespace });
  const reasons = items
    .filter(({ involvedObject }) => involvedObject.kind === 'Job')
    .map(({ reason }) => reason);
  expect(reasons.filter((reason) => reason !== 'SuccessfulCreate')).toEqual(['Completed']);
});

test('a Job fails when it exceeds activeDeadlineSeconds', async () => {
  await create({ activeDeadlineSeconds: 60 });
  const { status } = await reached('Failed', () => undefined);
  expect(conditionOf(status.conditions, 'Failed')?.reason).toBe('DeadlineExceeded');
  expect(conditionOf(status.conditions, 'FailureTarget')?.status).toBe('True');
});

test('the controller ignores a Job whose managedBy names another controller', async () => {
  await create({ managedBy: 'example.com/queue' });
  await cluster.settle([runtime]);
  expect((await read()).status).toEqual({});
});

test('a Job that is recreated with the same name runs under a new Gantry job of that name', async () => {
  await create();
  await reached('Complete');
  const before = await cluster.client.get(Job, key);
  await cluster.client.delete(BatchJob, key);
  await create();
  await cluster.settle([runtime]);
  // Delete the old Gantry job, as the garbage collector would.
  await cluster.client.delete(Job, before.metadata);
  await cluster.endTasks();
  await reached('Complete');
  expect((await cluster.client.get(Job, key)).metadata.uid).not.toBe(before.metadata.uid);
});

test('an orphaned pod is adopted, and a pod that loses its labels is released and replaced', async () => {
  await create({ parallelism: 2, completions: 4 });
  await cluster.until(async () => {
    await runPods(() => undefined);
    return (await read()).status.active === 2;
  });
  const [taken] = await pods();
  const owner = async (): Promise<string | undefined> =>
    controllerOf(await cluster.client.get(Task, taken!.metadata))?.uid;
  const had = await owner();
  const change = (metadata: object) =>
    cluster.client.patch(Task, taken!.metadata, { type: 'merge', body: { metadata } });
  await change({ ownerReferences: null });
  await cluster.until(async () => (await owner()) === had);
  expect(await pods()).toHaveLength(2);
  await change({ labels: null });
  await cluster.until(async () => (await owner()) === undefined && (await pods()).length === 3);
});
