import { expect, test } from 'vitest';
import { sumAllocatedResources } from '../../../api/kinds/reservations/allocated-resources.ts';
import { unusedUnits } from '../../../nodeagent/overcommit/unused-reservations.ts';
import { taskOf } from '../../scheduler/core-cluster.ts';

test("a reservation unit's resources are reclaimable, minus the requests of the tasks in it", () => {
  const unit = taskOf('unit', { reservation: 'night', requests: { cpu: '4', memory: '1Gi' } });
  const guest = taskOf('guest', { unit: 'unit', requests: { cpu: '3' } });
  const other = taskOf('other', { requests: { cpu: '8' } });
  expect(unusedUnits([unit, guest, other])).toEqual({ cpuMilli: 1000, memoryBytes: 1024 ** 3 });
  const ended = { ...guest, status: { phase: 'Succeeded' as const } };
  expect(unusedUnits([unit, ended]).cpuMilli).toBe(4000);
});

test('a task in a reservation unit uses node capacity only for what exceeds the unit', () => {
  const unit = taskOf('unit', { reservation: 'night', requests: { cpu: '4' } });
  const guest = taskOf('guest', { unit: 'unit', requests: { cpu: '3' } });
  expect(sumAllocatedResources([unit, guest])).toEqual({ cpu: 4000, pods: 2 });
  expect(
    sumAllocatedResources([unit, guest, { ...guest, metadata: { ...guest.metadata, name: 'second' } }]),
  ).toEqual({
    cpu: 6000,
    pods: 3,
  });
  expect(sumAllocatedResources([guest])).toEqual({ cpu: 3000, pods: 1 });
});
