import { expect, it } from 'vitest';
import { CoreCluster, nodeOf } from '../../core-cluster.ts';

it('a task with task-level resources waits for an agent that enforces them, and for room for them', () => {
  const cluster = new CoreCluster({ older: { oldAgent: 'v1.34.0-gantry.0.2.0' } });
  const task = { resources: { limits: { cpu: '3' } } };
  expect(cluster.answer({ resources: {} })).toBe('older');
  expect(cluster.answer(task)).toContain('1 with an agent that is too old for task-level resources');
  cluster.state.setNode(nodeOf('newer'));
  expect(cluster.answer(task)).toBe('newer');
  expect(cluster.run('first', 'newer', task).answer(task)).toContain('cpu');
});
