/**
 * Tests what `gantry why` reports for a job that waits in its queue. Each suggestion must really get the job
 * admitted.
 */
import { expect, test } from 'vitest';
import type { Job, Queue, Task } from '../../../../api/kinds/resources.ts';
import { decideQueues, type QueueView } from '../../../../controllers/scheduling/queue/decide.ts';
import { whyWaiting } from '../../../../controllers/scheduling/queue/why-waiting.ts';

const queue = (name: string, spec: Partial<Queue['spec']>): Queue => ({
  apiVersion: 'gantry.dev/v1',
  kind: 'Queue',
  metadata: { name },
  spec: { guaranteed: {}, limit: {}, weight: 1, ...spec },
  status: { used: {}, admitted: 0, waiting: 0 },
});

function job(name: string, queueName: string, { cpu, replicas }: { cpu: string; replicas: number }): Job {
  const containers = [{ name: 'main', resources: { requests: { cpu } } }];
  const spec = {
    type: 'Service',
    queue: queueName,
    replicas,
    update: {},
    template: { spec: { containers } },
  };
  const creationTimestamp = '2030-01-01T00:00:00Z';
  return {
    metadata: { namespace: 'd', name, uid: name, creationTimestamp },
    spec,
    status: {},
  } as unknown as Job;
}

/** Returns the state after the queues have admitted the jobs and their tasks exist. */
function settled(queues: Queue[], jobs: Job[]): QueueView {
  const view = { queues, jobs, priorityClasses: [], tasks: [] };
  const admissions = decideQueues(view).flatMap((one) => one.admissions);
  const tasks = admissions.flatMap(({ job: { metadata, spec }, admission }) =>
    Array.from({ length: admission.tasks }, (): Task => {
      const ownerReferences = [{ uid: metadata.uid, controller: true }];
      const labels = { 'gantry.dev/queue': spec.queue };
      return {
        metadata: { labels, ownerReferences },
        spec: spec.template.spec,
        status: {},
      } as unknown as Task;
    }),
  );
  return {
    ...view,
    tasks,
    jobs: admissions.map(({ job: one, admission }) => ({ ...one, status: { admission } })),
  };
}

const lines = (view: QueueView, name: string): string[] => {
  const { message, ideas } = whyWaiting(view, view.jobs.find(({ metadata }) => metadata.name === name)!);
  return [message, ...ideas.map(({ text, tasks }) => `${text}: ${tasks}`)];
};

test("at a queue's limit, it suggests a job to wait for, a higher limit and smaller requests", () => {
  const jobs = [
    job('a', 'small', { cpu: '1500m', replicas: 1 }),
    job('b', 'small', { cpu: '1', replicas: 1 }),
  ];
  expect(lines(settled([queue('small', { limit: { cpu: '2' } })], jobs), 'b')).toEqual([
    "queue small currently admits 0 of the job's tasks, 500m of the queue's limit of cpu 2 is left",
    'if job d/a finished: 1',
    'if the limit of queue small were cpu 2500m: 1',
    'if each of its tasks requested cpu <= 500m: 1',
  ]);
});

test('it suggests a smaller task-level request for a job with several containers', () => {
  const shared = job('b', 'small', { cpu: '0', replicas: 1 });
  const { spec } = shared.spec.template;
  spec.containers.push({ name: 'second', resources: {} });
  spec.resources = { requests: { cpu: '1' } };
  const jobs = [job('a', 'small', { cpu: '1500m', replicas: 1 }), shared];
  expect(lines(settled([queue('small', { limit: { cpu: '2' } })], jobs), 'b')).toContain(
    'if each of its tasks requested cpu <= 500m: 1',
  );
});

test('with nothing left to borrow, it suggests a job to wait for and a guarantee', () => {
  const queues = [queue('guest', {}), queue('owner', { guaranteed: { cpu: '2' } })];
  const jobs = [
    job('lender', 'owner', { cpu: '1', replicas: 2 }),
    job('guest', 'guest', { cpu: '1', replicas: 1 }),
  ];
  expect(lines(settled(queues, jobs), 'guest')).toEqual([
    "queue guest currently admits 0 of the job's tasks, 0 of the cpu 2 that all queues share is left",
    'if job d/lender finished: 1',
    'if the guarantee of queue guest were cpu 1: 1',
  ]);
});

test('it reports a queue that does not exist or is being deleted', () => {
  const view = {
    queues: [],
    jobs: [job('a', 'typo', { cpu: '1', replicas: 1 })],
    priorityClasses: [],
    tasks: [],
  };
  expect(lines(view, 'a')).toEqual(['queue "typo" not found']);
  const doomed = queue('typo', {});
  doomed.metadata.deletionTimestamp = '2030-01-01T00:00:00Z';
  const message = 'queue typo is being deleted and admits no tasks';
  expect(lines({ ...view, queues: [doomed] }, 'a')).toEqual([message]);
});
