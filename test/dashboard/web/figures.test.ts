/** Tests the figures behind the dashboard's bars and lists. */
import { expect, test } from 'vitest';
import type { Job, Queue, Task } from '../../../api/kinds/resources.ts';
import {
  byReason,
  nodeUtilization,
  queueUtilization,
  requestsText,
  segmentsOf,
} from '../../../dashboard/web/figures.ts';

const job = (type: 'Service' | 'Batch', status: Job['status']): Job => ({ spec: { type }, status }) as Job;

test("a Batch job's bar shows succeeded tasks, and a Service job's bar shows ready and starting tasks", () => {
  expect(segmentsOf(job('Batch', { succeeded: 3, running: 2, pending: 1 }))).toEqual([
    { state: 'succeeded', count: 3 },
    { state: 'running', count: 2 },
    { state: 'pending', count: 1 },
  ]);
  expect(segmentsOf(job('Service', { succeeded: 3, running: 2, readyReplicas: 1 }))).toEqual([
    { state: 'running', count: 1 },
    { state: 'starting', count: 1 },
  ]);
});

const task = (status: object, spec: object = {}): Task =>
  ({ spec: { containers: [], ...spec }, status }) as unknown as Task;

test('pending tasks are grouped by reason, the most frequent first', () => {
  const tasks = [
    task({ phase: 'Pending' }),
    task({ phase: 'Pending', pending: { message: 'no room' } }),
    task({ phase: 'Pending', pending: { message: 'no room' } }),
    task({ phase: 'Pending' }, { nodeName: 'n1' }),
  ];
  expect(byReason(tasks).map(({ reason, tasks: those }) => [reason, those.length])).toEqual([
    ['no room', 2],
    ['waiting for the scheduler', 1],
    ['starting', 1],
  ]);
});

test("a queue's usage bar is relative to its limit, or to its guarantee if it has no limit", () => {
  const queue = (limit: Record<string, string>): Queue =>
    ({
      spec: { guaranteed: { cpu: '2' }, limit, weight: 1 },
      status: { used: { cpu: '1' } },
    }) as unknown as Queue;
  expect(queueUtilization(queue({ cpu: '4' }))).toEqual([
    { resource: 'cpu', part: 0.25, marks: [0.5], text: 'cpu: 1 used, 2 guaranteed, limit 4' },
  ]);
  expect(queueUtilization(queue({}))).toMatchObject([{ part: 0.5, marks: [1] }]);
});

test("a node's usage bar shows its tasks' requests, with bytes in readable units", () => {
  const containers = [{ name: 'main', resources: { requests: { cpu: '500m', memory: '1536Mi' } } }];
  const asking = task({}, { containers });
  expect(nodeUtilization({ allocatable: { cpu: '2', memory: '3Gi' } }, [asking])).toEqual([
    { resource: 'cpu', part: 0.25, text: '500m of 2' },
    { resource: 'memory', part: 0.5, text: '1.5 GiB of 3 GiB' },
  ]);
  expect(requestsText(asking.spec)).toBe('cpu 500m, memory 1.5 GiB');
});

test("a node's usage bar reports requested, predicted and actual usage", () => {
  const containers = [{ name: 'main', resources: { requests: { cpu: '1500m' } } }];
  const status = { allocatable: { cpu: '2' }, reclaimable: { cpu: '1200m' } };
  expect(nodeUtilization(status, [task({}, { containers })], { cpu: 277 }).map(({ text }) => text)).toEqual([
    '1500m of 2, of which 300m is expected to be used; 277m is in use',
    '0 of 1200m',
  ]);
});
