/** Jobs of batch/v1 on the real API server, with their controller and the job controller, and agents that do as they are told. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { BatchJob, Event, Job, Task } from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { controllerOf, timestamp } from '../../../api/meta/object-meta.ts';
import type { ControllerRuntime } from '../../../client/runtime.ts';
import type { TestCluster } from '../../../cluster/testing/test-cluster.ts';
import { batchJobController } from '../../../controllers/batch-job/reconcile.ts';
import { lastWrite } from '../last-write.ts';
import { WorkloadCluster } from '../workloads/workload-cluster.ts';

const namespace = 'default';
const key = { namespace, name: 'once' };

let workloads: WorkloadCluster;
let cluster: TestCluster;
let runtime: ControllerRuntime;

beforeEach(async () => {
  workloads = await WorkloadCluster.start(batchJobController);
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

/** Exit codes by index; undefined: it goes on. */
type Ends = (task: Task) => number | undefined;

/** One turn of the agents: what was told to end is gone, all others run, and end as `ends` says. */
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

/** Until it has the condition, as `kubectl wait` asks for it. */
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

test('a job runs its pods to success, and says so in Kubernetes’ words', async () => {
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

test('an idle job costs no writes, and goes when its time is over', async () => {
  await create({ ttlSecondsAfterFinished: 3600 });
  await reached('Complete');
  await cluster.settle([runtime]);
  // What has happened until now is written down.
  await cluster.clock.advance(10_000);
  const before = await lastWrite(cluster.store);
  await cluster.clock.advance(3_000_000);
  await cluster.settle([runtime]);
  expect(await lastWrite(cluster.store)).toBe(before);
  await cluster.clock.advance(700_000);
  await cluster.until(async () => (await cluster.client.list(BatchJob, { namespace })).items.length === 0);
});

test('pods of an indexed job know their index', async () => {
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

test('more failures than backoffLimit end it', async () => {
  await create({ backoffLimit: 1 });
  const { status } = await reached('Failed', () => 1);
  expect(status.failed).toBe(2);
  expect(status.completionTime).toBeUndefined();
  expect(conditionOf(status.conditions, 'Failed')).toMatchObject({
    reason: 'BackoffLimitExceeded',
    message: 'Job has reached the specified backoff limit',
  });
});

test('an index that is given up does not hold up the others', async () => {
  await create({ completionMode: 'Indexed', completions: 3, parallelism: 3, backoffLimitPerIndex: 1 });
  const { status } = await reached('Failed', (task) => (indexOf(task) === 1 ? 1 : 0));
  expect(status).toMatchObject({ completedIndexes: '0,2', failedIndexes: '1', succeeded: 2, failed: 2 });
  expect(conditionOf(status.conditions, 'Failed')?.reason).toBe('FailedIndexes');
});

test('it ends when more indexes fail than may', async () => {
  const limits = { backoffLimitPerIndex: 0, maxFailedIndexes: 0 };
  await create({ completionMode: 'Indexed', completions: 3, parallelism: 3, ...limits });
  const { status } = await reached('Failed', (task) => (indexOf(task) === 1 ? 1 : undefined));
  expect(conditionOf(status.conditions, 'Failed')?.reason).toBe('MaxFailedIndexesExceeded');
  expect(status.active).toBeUndefined();
});

test('the first rule that fits a failure says what it means', async () => {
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

test('a success policy ends it early, and what still runs', async () => {
  const successPolicy = { rules: [{ succeededIndexes: '0,2', succeededCount: 1 }] };
  await create({ completionMode: 'Indexed', completions: 3, parallelism: 3, successPolicy });
  const { status } = await reached('Complete', (task) => (indexOf(task) === 2 ? 0 : undefined));
  expect(status).toMatchObject({ succeeded: 1, completedIndexes: '2' });
  expect(conditionOf(status.conditions, 'Complete')).toMatchObject({
    reason: 'SuccessPolicy',
    message: 'Matched rules at index 0',
  });
});

test('a work queue starts none after the first success, and waits for the others', async () => {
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
/** Goes on for some time after the others. */
const lastOne = (): number | undefined => (++turns > 60 ? 0 : undefined);

test('a suspended job has no pods until it goes on, and may be sent elsewhere before it begins', async () => {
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

test('its end is said once', async () => {
  await create();
  await reached('Complete');
  await cluster.settle([runtime]);
  const { items } = await cluster.client.list(Event, { namespace });
  const reasons = items
    .filter(({ involvedObject }) => involvedObject.kind === 'Job')
    .map(({ reason }) => reason);
  expect(reasons.filter((reason) => reason !== 'SuccessfulCreate')).toEqual(['Completed']);
});

test('one that takes too long fails, and is over when its pods have ended', async () => {
  await create({ activeDeadlineSeconds: 60 });
  const { status } = await reached('Failed', () => undefined);
  expect(conditionOf(status.conditions, 'Failed')?.reason).toBe('DeadlineExceeded');
  expect(conditionOf(status.conditions, 'FailureTarget')?.status).toBe('True');
});

test('somebody else’s job is left alone', async () => {
  await create({ managedBy: 'example.com/queue' });
  await cluster.settle([runtime]);
  expect((await read()).status).toEqual({});
});

test('a job that comes after one of its name has the same name for its pods', async () => {
  await create();
  await reached('Complete');
  const before = await cluster.client.get(Job, key);
  await cluster.client.delete(BatchJob, key);
  await create();
  await cluster.settle([runtime]);
  // The garbage collector's part.
  await cluster.client.delete(Job, before.metadata);
  await cluster.endTasks();
  await reached('Complete');
  expect((await cluster.client.get(Job, key)).metadata.uid).not.toBe(before.metadata.uid);
});

test('a pod that lost its Job is taken back, and one without its labels is let go and replaced', async () => {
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
  await change({ labels: null });
  await cluster.until(async () => (await owner()) === undefined && (await pods()).length === 3);
});
