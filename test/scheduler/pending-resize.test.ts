import { expect, it } from 'vitest';
import { footprintOf } from '../../scheduler/core/snapshot/scheduling-task.ts';
import { container, task } from '../kit/nodeagent-objects.ts';

const bound = (conditions: object[]) =>
  task({
    spec: { containers: [container({ resources: { requests: { cpu: '5' } } })] },
    status: { conditions, containerStatuses: [{ name: 'main', allocatedResources: { cpu: '50m' } }] },
  });

it('a task with a pending resize counts with its allocated resources, not its desired ones', () => {
  const pending = { type: 'PodResizePending', status: 'True', reason: 'Infeasible' };
  expect(footprintOf(bound([pending])).requests['cpu']).toBe(50);
  expect(footprintOf(bound([])).requests['cpu']).toBe(5000);
});
