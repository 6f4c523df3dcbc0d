import { expect, test } from 'vitest';
import type { Queue, Task } from '../../../api/kinds/resources.ts';
import { amountText } from '../../../dashboard/web/ui/units.ts';
import { nodeUtilization, queueUtilization } from '../../../dashboard/web/ui/utilization.ts';

test.each([
  ['cpu', 9.04, '<0.01 cores'],
  ['cpu', 1000, '1 core'],
  ['memory', 0, '0 B'],
  ['memory', 1536 * 2 ** 20, '1.5 GiB'],
  ['gantry.dev/network-bandwidth', 18_964, '19 kbit/s'],
  ['gantry.dev/disk-bandwidth', 2048, '2 KiB/s'],
  ['nvidia.com/gpu', 1200, '1,200'],
])('%s of %d is shown as %s', (resource, amount, text) => {
  expect(amountText(resource, amount)).toBe(text);
});

test("a queue's meter is relative to its limit, or to its guarantee if it has no limit", () => {
  const queue = (limit: Record<string, string>): Queue =>
    ({
      spec: { guaranteed: { cpu: '2' }, limit, weight: 1 },
      status: { used: { cpu: '1' } },
    }) as unknown as Queue;
  expect(queueUtilization(queue({ cpu: '4' }))).toEqual([
    { label: 'CPU', part: 0.25, marks: [0.5], text: '1 core used, 2 cores guaranteed, limit 4 cores' },
  ]);
  expect(queueUtilization(queue({}))).toMatchObject([{ part: 0.5, marks: [1] }]);
});

test("a node's meter says what is requested, used and forecast", () => {
  const task = {
    spec: { containers: [{ name: 'main', resources: { requests: { cpu: '1500m' } } }] },
  } as unknown as Task;
  const status = { allocatable: { cpu: '2' }, reclaimable: { cpu: '1200m' } };
  expect(nodeUtilization(status, [task], { cpu: 277 })).toMatchObject([
    { part: 0.75, text: '1.5 cores of 2 cores requested, 0.28 cores used, 0.3 cores forecast' },
    { text: '0 cores of 1.2 cores requested' },
  ]);
});
