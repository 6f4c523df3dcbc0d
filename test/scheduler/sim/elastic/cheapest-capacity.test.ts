/** Compares the search for the cheapest set of machines with a given capacity against brute force. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { MachineKind } from '../../../../scheduler/cluster-autoscaler/machine-cover.ts';
import { CheapestCapacity } from '../../../../scheduler/sim/elastic/cheapest-capacity.ts';

const amounts = (least: number, most: number) =>
  fc.record({
    cpu: fc.integer({ min: least, max: most }).map((cores) => cores * 500),
    memory: fc.integer({ min: least, max: most }).map((gibibytes) => gibibytes * 2 ** 30),
  });
const kind = fc.record({
  allocatable: amounts(1, 32),
  cost: fc.integer({ min: 1, max: 50 }),
  atMost: fc.integer({ min: 1, max: 4 }),
});

function bruteForceCost([first, ...others]: readonly MachineKind[], cpu: number, memory: number): number {
  if (!first) return cpu <= 0 && memory <= 0 ? 0 : Number.POSITIVE_INFINITY;
  const { allocatable, cost, atMost } = first;
  const costs = Array.from(
    { length: atMost + 1 },
    (_, count) =>
      count * cost +
      bruteForceCost(others, cpu - count * allocatable['cpu']!, memory - count * allocatable['memory']!),
  );
  return Math.min(...costs);
}

it('the search finds the same cost as brute force, regardless of earlier queries', async () => {
  const asked = fc.array(amounts(0, 100), { minLength: 1, maxLength: 20 });
  await fc.assert(
    fc.property(fc.array(kind, { minLength: 1, maxLength: 4 }), asked, (kinds, needs) => {
      const room = new CheapestCapacity(kinds);
      const all = kinds.reduce((sum, { cost, atMost }) => sum + cost * atMost, 0);
      for (const needed of needs)
        expect(room.costFor(needed)).toBeCloseTo(
          Math.min(all, bruteForceCost(kinds, needed.cpu, needed.memory)),
        );
    }),
    { seed: 1, numRuns: 200 },
  );
});
