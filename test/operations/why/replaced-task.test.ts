import { expect, test } from 'vitest';
import type { Job } from '../../../api/kinds/resources.ts';
import { taskToExamine } from '../../../operations/why/causes/workloads.ts';
import type { ObjectGraph } from '../../../operations/why/object-graph.ts';

const task = (name: string, index: number, phase: string) => ({
  metadata: { name },
  spec: { index },
  status: { phase },
});

test.each([
  ['its replacement that runs and fails', task('other', 0, 'Running'), 'other'],
  ['its replacement that cannot start', task('other', 0, 'Pending'), 'lost'],
  ['another replica', task('other', 1, 'Running'), 'lost'],
])('chooses between a task on a lost node and %s', (_name, other, chosen) => {
  const graph = {
    tasksOf: () => [task('lost', 0, 'Unknown'), other],
    health: () => ({ state: 'Unavailable' }),
  };
  expect(taskToExamine({ status: {} } as Job, graph as unknown as ObjectGraph)?.metadata.name).toBe(chosen);
});
