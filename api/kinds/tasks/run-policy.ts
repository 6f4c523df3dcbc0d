/**
 * The run policy decides what happens to a task whose node becomes unreachable. It is set on the Job and
 * copied to each task.
 *
 * - AtLeastOnce: the task is replaced. Two copies may run until the node reconnects.
 * - AtMostOnce: the node terminates the task when it cannot renew its lease, and the task is replaced only
 *   after that.
 */
import { oneOf } from '../shapes.ts';

export const runPolicies = ['AtLeastOnce', 'AtMostOnce'] as const;

export const runPolicyShape = oneOf(
  runPolicies,
  'What happens to a task whose node becomes unreachable. AtLeastOnce: the task is replaced, and two copies may run until the node reconnects. AtMostOnce: two copies never run at the same time. A node that cannot renew its lease terminates the task itself, and the replacement starts only after the node has had time to do so. The task can use the environment variable GANTRY_TASK_ATTEMPT, its attempt number, as a fencing token.',
);
