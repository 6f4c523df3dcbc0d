/** Tests how the queue controller derives demand and usage from jobs and tasks. */
import { expect, test } from 'vitest';
import type { Job, PriorityClass, Queue, Task } from '../../../../api/kinds/resources.ts';
import { decideQueues, type QueueView } from '../../../../controllers/scheduling/queue/decide.ts';

const queue = (name: string, spec: Partial<Queue['spec']> = {}): Queue => ({
  apiVersion: 'gantry.dev/v1',
  kind: 'Queue',
  metadata: { name },
  spec: { guaranteed: {}, limit: {}, weight: 1, ...spec },
  status: { used: {}, admitted: 0, waiting: 0 },
});

const templateOf = (cpu: string) =>
  ({ metadata: {}, spec: { containers: [{ name: 'main', resources: { requests: { cpu } } }] } }) as never;

function job(name: string, spec: object, status: object = {}): Job {
  const metadata = { namespace: 'd', name, uid: name, generation: 1 };
  const base = { type: 'Service', queue: 'q', replicas: 1, update: { maxSurge: 0, maxUnavailable: 1 } };
  return {
    metadata,
    spec: { ...base, template: templateOf('1'), ...spec },
    status: { observedGeneration: 1, ...status },
  } as unknown as Job;
}

const given = (tasks: number, cpu = '1') => ({
  admission: { tasks, held: tasks, requests: { cpu, pods: '1' } },
});

function decide(view: Partial<QueueView>): Record<string, number> {
  const decisions = decideQueues({ queues: [queue('q')], jobs: [], priorityClasses: [], tasks: [], ...view });
  return Object.fromEntries(
    decisions.flatMap(({ admissions }) =>
      admissions.map(({ job: { metadata }, admission }) => [metadata.name, admission.tasks]),
    ),
  );
}

function taskOf(uid: string, { kind = 'Job', label = 'q', cpu = '1' } = {}): Task {
  const metadata = {
    labels: { 'gantry.dev/queue': label },
    ownerReferences: [{ kind, uid, controller: true }],
  };
  const { spec } = templateOf(cpu) as Job['spec']['template'];
  return { metadata, spec, status: { phase: 'Pending' } } as unknown as Task;
}

const small = queue('q', { limit: { cpu: '2' } });

test('a task counts until it finishes even if its job was deleted or changed queue, but not if it has no job', () => {
  const jobs = [job('new', { replicas: 2 }), job('moved', { queue: 'other' })];
  const decided = (...tasks: Task[]) => decide({ queues: [small], jobs, tasks })['new'];
  expect(decided(taskOf('gone'))).toBe(1);
  expect(decided(taskOf('moved'))).toBe(1);
  expect(decided(taskOf('settings', { kind: 'ConfigMap', cpu: '1000000' }))).toBe(2);
});

test('a task of a job counts whatever owner a user gives it', () => {
  const jobs = [job('new', { replicas: 2 })];
  for (const kind of ['ConfigMap', 'Framework']) {
    const task = taskOf('forged', { kind });
    task.metadata.labels = { ...task.metadata.labels, 'gantry.dev/job': 'gone' };
    expect(decide({ queues: [small], jobs, tasks: [task] })).toEqual({ new: 1 });
  }
});

test('a partly finished gang is admitted with its remaining tasks', () => {
  const gang = { type: 'Batch', completions: 4, gang: { minMember: 4 } };
  expect(decide({ jobs: [job('gang', gang, { succeeded: 1 })] })).toEqual({ gang: 3 });
});

test('during a canary rollout, each task counts as the larger of the two templates', () => {
  const trial = { replicas: 10, template: templateOf('10m'), update: { canary: 1 } };
  const jobs = [job('trial', trial, { stableTemplate: templateOf('1') })];
  expect(decide({ queues: [small], jobs })).toEqual({ trial: 2 });
});

test('a rollout is admitted with its surge, except while it waits for promotion', () => {
  const update = { canary: 1, maxSurge: 2, maxUnavailable: 0 };
  const trial = { replicas: 4, template: templateOf('2'), update };
  const tasksWith = (replicas: number, updatedReplicas: number) =>
    decide({
      jobs: [
        job('a', trial, { stableTemplate: templateOf('1'), replicas, updatedReplicas, ...given(4, '2') }),
      ],
    })['a'];
  expect(tasksWith(4, 0)).toBe(6);
  expect(tasksWith(5, 1)).toBe(6);
  expect(tasksWith(4, 1)).toBe(4);
});

test('a job without a priority class has the default one, as its tasks do', () => {
  const priorityClasses = [
    { metadata: { name: 'batch' }, value: 100 },
    { metadata: { name: 'low' }, value: 1, globalDefault: true },
  ] as PriorityClass[];
  const jobs = [job('a', { replicas: 2 }), job('b', { replicas: 2, priorityClassName: 'batch' })];
  expect(decide({ queues: [small], jobs, priorityClasses })).toEqual({ a: 0, b: 2 });
});

test.each([
  ['the default class', undefined, 2],
  ['a class with a positive value', 'important', 0],
])(
  'a job with %s (%s) leaves a Deployment without a class %d of its 2 pods',
  (_name, priorityClassName, left) => {
    const priorityClasses = [
      { metadata: { name: 'batch' }, value: 100_000 },
      { metadata: { name: 'important' }, value: 1000 },
    ] as PriorityClass[];
    const metadata = { annotations: { 'gantry.dev/workload': 'apps/v1 ReplicaSet web uid' } };
    const web = job('web', { replicas: 2, template: { ...(templateOf('1') as object), metadata } }, given(2));
    const jobs = [web, job('other', { replicas: 2, priorityClassName })];
    const { web: kept = 2 } = decide({ queues: [small], jobs, priorityClasses });
    expect(kept).toBe(left);
  },
);

test('a queue that is being deleted admits no new tasks and keeps the admitted ones', () => {
  const doomed = { ...small, metadata: { name: 'q', deletionTimestamp: '2030-01-01T00:00:00Z' } };
  const jobs = [job('old', { replicas: 2 }, given(1)), job('new', {})];
  expect(decide({ queues: [doomed], jobs })).toEqual({ old: 1, new: 0 });
});

test("quantities are written in the API's canonical form, so that the next reconcile writes nothing", () => {
  const containers = [{ name: 'main', resources: { requests: { memory: '1G' } } }];
  const jobs = [job('large', { replicas: 1000, template: { metadata: {}, spec: { containers } } })];
  const [decision] = decideQueues({ queues: [queue('q')], jobs, priorityClasses: [], tasks: [] });
  expect(decision?.status.used).toEqual({ memory: '976562500Ki', pods: '1k' });
  expect(decision?.admissions[0]?.admission.requests).toEqual({ memory: '1G', pods: '1' });
});
