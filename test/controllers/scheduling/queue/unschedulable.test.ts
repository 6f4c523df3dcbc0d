/** Tests that work which cannot be placed on a node gets only the capacity that nothing else wants. */
import { expect, test } from 'vitest';
import { jobNameLabel, queueLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import { queueGate, standaloneLabel } from '../../../../api/kinds/jobs/queued-task.ts';
import type { Job, NodePool, Task } from '../../../../api/kinds/resources.ts';
import { ownerReference, timestamp } from '../../../../api/meta/object-meta.ts';
import { decideQueues, settledQueues } from '../../../../controllers/scheduling/queue/decide.ts';
import { NodeCapacity } from '../../../../controllers/scheduling/queue/node-capacity.ts';
import { nodeOf, type TestTaskOptions, taskOf } from '../../../scheduler/core-cluster.ts';
import { batchJobOf, queueOf } from './objects.ts';

const minute = 60_000;
const queues = [queueOf('team', { guaranteed: { cpu: '4' } }), queueOf('spare')];
const nodes = ['n1', 'n2'].map((name) => nodeOf(name, { allocatable: { cpu: '1500m', pods: '9' } }));
const poolOf = (max: number) =>
  ({
    metadata: { name: 'fast' },
    spec: { max, template: { cpu: '2', memory: '4Gi', labels: { disk: 'ssd' }, taints: [] } },
  }) as unknown as NodePool;

function jobOf(name: string, queue: string, { size = 2, admitted = 0, spec = {} } = {}): Job {
  const job = batchJobOf(name, { queue, size, createdMs: name.length * 1000 });
  Object.assign(job.spec.template.spec, spec);
  if (admitted) job.status.admission = { tasks: admitted, held: admitted, requests: { cpu: '1', pods: '1' } };
  return job;
}

const borrowers = ['one', 'two'].map((name) => jobOf(name, 'spare', { admitted: 2 }));

function pendingTask(name: string, options: TestTaskOptions, pending: object = {}): Task {
  const task = taskOf(name, { requests: { cpu: '1' }, created: timestamp(0), ...options });
  task.status.pending = {
    reason: 'Unschedulable',
    message: 'host port in use',
    since: timestamp(0),
    ...pending,
  };
  return task;
}

function taskOfJob(job: Job, options: TestTaskOptions = {}, pending: object = {}): Task {
  const { name } = job.metadata;
  const labels = { [jobNameLabel]: name, [queueLabel]: 'team' };
  const task = pendingTask(`${name}-${options.index ?? 0}`, { job: name, labels, ...options }, pending);
  task.metadata.ownerReferences = [ownerReference(job)];
  return task;
}

function viewOf(jobs: Job[], { tasks = [] as Task[], pools = [] as NodePool[], minutes = 0 } = {}) {
  const placement = {
    capacity: new NodeCapacity(nodes, pools),
    hasClaim: () => false,
    runtimeClassOf: () => undefined,
  };
  return { queues, jobs, tasks, priorityClasses: [], placement, nowMs: minutes * minute };
}

const admissionsOf = (decisions: ReturnType<typeof decideQueues>) =>
  Object.fromEntries(
    decisions.flatMap(({ admissions }) =>
      admissions.map(({ job, admission }) => [job.metadata.name, admission]),
    ),
  );
const settled = (...view: Parameters<typeof viewOf>) => admissionsOf(settledQueues(viewOf(...view)));

const ssd = { nodeSelector: { disk: 'ssd' } };
const large = { containers: [{ name: 'main', resources: { requests: { cpu: '2' } } }] };
const claim = { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'dta' } }] };

test.each([
  ['no node or node pool matches', { spec: ssd }, []],
  ['no node or node pool matches', { spec: ssd }, [poolOf(0)]],
  ['requests more than any matching node', { spec: large }, []],
  ['room for only 2 of the 3 tasks of its gang', { size: 3 }, []],
  ['room for only 2 of the 3 tasks of its gang', { size: 3, spec: ssd }, [poolOf(1)]],
  ['PersistentVolumeClaim "dta" not found', { spec: claim }, []],
])('a job preempts nothing if: %s', (message, options, pools) => {
  expect(settled([...borrowers, jobOf('stuck', 'team', options)], { pools })).toMatchObject({
    one: { tasks: 2 },
    two: { tasks: 2 },
    stuck: { tasks: 0, unschedulable: { reason: 'NoNodeFits', message: expect.stringContaining(message) } },
  });
});

test('a gang reclaims its guarantee if a node pool can add enough machines', () => {
  const gang = jobOf('gang', 'team', { size: 3, spec: ssd });
  expect(settled([...borrowers, gang], { pools: [poolOf(2)] })['gang']).toMatchObject({ tasks: 3 });
});

test("a job fits on a tainted node that its namespace's RuntimeClass may tolerate, without a limit on pods", () => {
  const sandbox = nodeOf('sandbox');
  sandbox.spec.taints = [{ key: 'sandbox', effect: 'NoSchedule' }];
  sandbox.status.allocatable = { cpu: '4' };
  const tasksWith = (runtimeClass: string | undefined) => {
    const view = viewOf([...borrowers, jobOf('sandboxed', 'team')]);
    const capacity = new NodeCapacity([sandbox], []);
    const placement = { ...view.placement, capacity, runtimeClassOf: () => runtimeClass };
    return admissionsOf(settledQueues({ ...view, placement }))['sandboxed']?.tasks;
  };
  expect([tasksWith(undefined), tasksWith('gvisor')]).toEqual([0, 2]);
});

test('a job that fits nowhere gets idle capacity, and gives it up for any other job', () => {
  expect(settled([jobOf('stuck', 'team', { size: 4, spec: ssd })])['stuck']?.tasks).toBe(4);
  const stuck = jobOf('stuck', 'team', { size: 4, admitted: 4, spec: ssd });
  expect(settled([stuck, jobOf('borrower', 'spare')])).toMatchObject({
    stuck: { tasks: 0 },
    borrower: { tasks: 2 },
  });
});

test('a job whose task finds no node gives way after a timeout, and competes again after a growing delay', () => {
  let stuck = jobOf('stuck', 'team', { admitted: 2 });
  const others = [jobOf('running', 'team', { admitted: 2 }), jobOf('next in line', 'team')];
  const tasksAt = (minutes: number, createdMinutes?: number): number[] => {
    const tasks =
      createdMinutes === undefined ? [] : [taskOfJob(stuck, { created: timestamp(createdMinutes * minute) })];
    const admissions = settled([stuck, ...others], { tasks, minutes });
    stuck = { ...stuck, status: { ...stuck.status, admission: admissions['stuck']! } };
    return [admissions['stuck']!.tasks, admissions['next in line']!.tasks];
  };
  expect(tasksAt(4, 0)).toEqual([2, 0]);
  expect(tasksAt(5, 0)).toEqual([0, 2]);
  expect(stuck.status.admission?.unschedulable).toMatchObject({
    reason: 'PlacementTimeout',
    message: 'task stuck-0 found no node in time: host port in use',
  });
  for (const minutes of [6, 15]) expect(tasksAt(minutes)).toEqual([0, 2]);
  expect(tasksAt(16)).toEqual([2, 0]);
  expect(tasksAt(21, 16)).toEqual([0, 2]);
  for (const minutes of [22, 41]) expect(tasksAt(minutes)).toEqual([0, 2]);
  stuck.spec = {
    ...stuck.spec,
    template: { ...stuck.spec.template, metadata: { labels: { fixed: 'true' } } },
  };
  expect(tasksAt(41)).toEqual([2, 0]);
  expect(stuck.status.admission?.unschedulable).toBeUndefined();
});

test.each([
  ['a free node', {}, { closest: { node: 'n1', short: { cpu: '1' } } }],
  ['a machine of a node pool', ssd, {}],
])('a task that waits for %s keeps its capacity for an hour', (_name, spec, pending) => {
  const waiting = jobOf('waiting', 'team', { admitted: 2, spec });
  const jobs = [waiting, jobOf('running', 'team', { admitted: 2 }), jobOf('next in line', 'team')];
  const tasksAt = (minutes: number) =>
    settled(jobs, { tasks: [taskOfJob(waiting, spec, pending)], pools: [poolOf(1)], minutes })['waiting']
      ?.tasks;
  expect([tasksAt(59), tasksAt(60)]).toEqual([2, 0]);
});

test('a job keeps the capacity of its placed tasks', () => {
  const wide = jobOf('wide', 'team', { size: 4, admitted: 4 });
  delete wide.spec.gang;
  const tasks = [0, 1, 2, 3].map((index) =>
    taskOfJob(wide, index < 3 ? { index, nodeName: 'n1' } : { index }),
  );
  const jobs = [wide, jobOf('first', 'team', { size: 1 }), jobOf('second', 'team', { size: 1 })];
  expect(settled(jobs, { tasks, minutes: 5 })).toMatchObject({
    wide: { tasks: 3 },
    first: { tasks: 1 },
    second: { tasks: 0 },
  });
});

test.each([
  ['Pod', {}],
  ["Reservation's placeholder", { reservation: 'maintenance' }],
])(
  'a %s that fits nowhere preempts nothing, and is deleted after the timeout only for other work',
  (_name, spec) => {
    const options = { labels: { [queueLabel]: 'team', [standaloneLabel]: 'true' }, ...ssd, ...spec };
    const gated = pendingTask('pod', { ...options, schedulingGates: [{ name: queueGate }] });
    const decisions = decideQueues(viewOf(borrowers, { tasks: [gated] }));
    expect(admissionsOf(decisions)).toMatchObject({ one: { tasks: 2 }, two: { tasks: 2 } });
    expect(decisions.flatMap(({ unschedulable }) => unschedulable)).toMatchObject([{ task: gated }]);
    const admitted = pendingTask('pod', options);
    const deleted = (jobs: Job[], minutes: number) =>
      decideQueues(viewOf(jobs, { tasks: [admitted], minutes })).flatMap(({ preempted }) => preempted);
    const waiting = [jobOf('first', 'team'), jobOf('second', 'team')];
    expect([deleted(waiting, 4), deleted([], 5), deleted(waiting, 5)]).toEqual([[], [], [admitted]]);
  },
);
