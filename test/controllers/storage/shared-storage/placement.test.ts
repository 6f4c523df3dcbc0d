/** Tests how many placement groups the operator gives the data pool. */
import { expect, it } from 'vitest';
import { decideGroupCount } from '../../../../controllers/storage/shared-storage/operator/placement.ts';

it.each([
  [32, 3, 32],
  [32, 4, 32],
  [32, 5, 128],
  [128, 3, 128],
  [128, 20, 512],
  [512, 7, 128],
])('a pool of %i placement groups on %i OSDs gets %i', (current, osds, wanted) => {
  expect(decideGroupCount(current, osds)).toBe(wanted);
});

it('one node more or less does not undo a change', () => {
  for (let osds = 5; osds <= 1000; osds++) {
    const groups = decideGroupCount(32, osds);
    expect([osds - 1, osds + 1].map((count) => decideGroupCount(groups, count))).toEqual([groups, groups]);
  }
});
