import { describe, expect, test } from 'vitest';
import type { Task } from '../../../../api/kinds/tasks/task.ts';
import { memberHostName, taskHostName } from '../../../../api/kinds/tasks/task-address.ts';

const longJob = 'a'.repeat(63);
const taskOf = (job: string, index: number, attempt = 0) =>
  ({ metadata: { name: `${job}-${index}-${attempt}` }, spec: { job, index, attempt } }) as Task;

describe('the host name of a task', () => {
  test("is the task's name, unless spec.hostname is set", () => {
    expect(taskHostName(taskOf('web', 3, 1))).toBe('web-3-1');
    const named = { metadata: { name: 'x' }, spec: { hostname: 'db' } } as Task;
    expect([taskHostName(named), memberHostName(named.spec)]).toEqual(['db', 'db']);
  });

  test('has at most 63 characters and is unique among the tasks', () => {
    const names = [0, 1, 10_000].flatMap((index) => {
      const task = taskOf(longJob, index, 12);
      return [taskHostName(task), memberHostName(task.spec)!];
    });
    expect(new Set(names).size).toBe(6);
    for (const name of names) expect(name).toMatch(/^a+-[0-9a-f]{8}-\d+(-12)?$/);
    expect(Math.max(...names.map(({ length }) => length))).toBe(63);
    expect(memberHostName(taskOf(`${'a'.repeat(62)}b`, 0).spec)).not.toBe(names[1]);
  });

  test('is truncated for a pod with a long name', () => {
    const pod = { metadata: { name: `${'a'.repeat(62)}.b` }, spec: {} } as Task;
    expect(taskHostName(pod)).toBe('a'.repeat(62));
  });
});
