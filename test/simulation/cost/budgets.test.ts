// @module-tag ci
/** Holds the cost of common work, in messages (design 0089). Lower a budget when a change saves some. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sumBy } from '../../../lib/sum.ts';
import { Simulator } from '../simulator.ts';
import type { Measure } from './meter.ts';

type Budget = Partial<Record<Measure, number>>;

const budgets: Record<string, Budget> = {
  deployment: {
    conflicts: 0,
    'empty writes': 0,
    writes: 103,
    deliveries: 131,
    reconciles: 155,
    reads: 1,
    'slice changes': 13,
  },
  job: { conflicts: 0, 'empty writes': 1, writes: 17, deliveries: 22, reconciles: 21 },
  'idle-node': { conflicts: 0, 'empty writes': 6, writes: 18, deliveries: 12 },
  'usage-reports': { conflicts: 0, 'empty writes': 0, writes: 3, deliveries: 6, reconciles: 11 },
};

let simulator: Simulator;
beforeAll(async () => {
  simulator = await Simulator.open();
});
afterAll(() => simulator.close());

async function expectWithin(budget: Budget, seed: number, steps: string[]): Promise<void> {
  const { failure, counts } = await simulator.run({ seed, steps });
  expect(failure).toBeUndefined();
  expect(Object.keys(counts).join()).toMatch(/\bwrites: /);
  for (const [measure, limit] of Object.entries(budget)) {
    const parts = Object.entries(counts).filter(([name]) => name.startsWith(`${measure}: `));
    const breakdown = parts.sort().map(([name, count]) => `${count}\t${name}\n`);
    const total = sumBy(parts, ([, count]) => count);
    expect.soft(total, `\n${breakdown.join('')}all ${measure}`).toBeLessThanOrEqual(limit);
  }
}

test.each(Object.entries(budgets))('the cost of "%s" is within its budget', (subject, budget) =>
  expectWithin(budget, 1, ['cluster nodes=0 latencyMs=2', `cost ${subject}`]),
);
