import { expect, it, vi } from 'vitest';
import type { Task } from '../../../../api/kinds/resources.ts';
import type { Allocation } from '../../../../api/server/writes/allocation.ts';
import { withAllocatedPorts } from '../../../../api/server/writes/host-port-allocation.ts';

it('a task with many dynamic host ports gets different ones, with a few lookups for each', () => {
  const ports = Array.from({ length: 100 }, () => ({ containerPort: 80, hostPort: 0, protocol: 'TCP' }));
  const containers = Array.from({ length: 10 }, () => ({ ports }));
  const task = { metadata: { namespace: 'default', name: 'a' }, spec: { containers } } as Task;
  const has = vi.spyOn(Set.prototype, 'has');
  const allocated = withAllocatedPorts(task, { tasks: {} } as Allocation);
  const lookups = has.mock.calls.length;
  has.mockRestore();
  const numbers = allocated?.spec.containers.flatMap(({ ports = [] }) =>
    ports.map(({ hostPort }) => hostPort),
  );
  expect(new Set(numbers).size).toBe(1000);
  expect(lookups).toBeLessThan(5000);
});
