import { expect, it } from 'vitest';
import { assignReplicas, divide } from '../../../../controllers/fleet/deployment/shares.ts';
import { sum } from '../../../../lib/sum.ts';

it('shares add up to the total, and are within one replica of the exact proportion', () => {
  for (const weights of [[1], [1, 1, 1], [3, 0, 1], [1000, 7, 2]])
    for (let total = 0; total < 20; total++) {
      const shares = divide(total, weights);
      expect(sum(shares)).toBe(total);
      for (const [at, share] of shares.entries())
        expect(Math.abs(share - (total * weights[at]!) / sum(weights))).toBeLessThan(1);
    }
});

it.each([
  ['scaling down takes effect at once', 4, [1, 1], [5, 5], [5, 5], [2, 2]],
  ['a cluster shrinks as fast as another becomes available', 6, [1, 1], [6, 3], [6, 1], [5, 3]],
  ['available pods are kept before pending ones', 9, [1, 1, 1], [5, 5, 3], [3, 5, 1], [3, 5, 3]],
  ['a removed cluster keeps its pods if no other can take them', 4, [0, 0], [4, 0], [4, 0], [4, 0]],
])('%s', (_title, total, weights, current, available, expected) => {
  const holders = weights.map((weight, at) => ({ weight, current: current[at]!, available: available[at]! }));
  expect(assignReplicas(total, holders)).toEqual(expected);
});
