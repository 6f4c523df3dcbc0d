// @module-tag ci
/** Holds the cost of common work, in messages (design 0089). Lower a budget when a change saves some. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sumBy } from '../../../lib/sum.ts';
import { Simulator } from '../simulator.ts';
import type { Measure } from './meter.ts';

type Budget = Partial<Record<Measure, number>>;

const noWaste: Budget = { conflicts: 0, 'empty writes': 0 };

const budgets: Record<string, Budget> = {
  deployment: { ...noWaste, writes: 76, reads: 1, reconciles: 115, deliveries: 94, 'slice changes': 9 },
  job: { ...noWaste, writes: 12, reads: 0, reconciles: 15, deliveries: 16, 'slice changes': 0 },
  'idle-node': { ...noWaste, writes: 13, reads: 0, reconciles: 0, deliveries: 13 },
  'usage-reports': { ...noWaste, writes: 3, reads: 0, reconciles: 0, deliveries: 6 },
};

let simulator: Simulator;
beforeAll(async () => {
  simulator = await Simulator.open();
});
afterAll(() => simulator.close());

async function expectWithin(budget: Budget, steps: string[]): Promise<void> {
  const { failure, counts } = await simulator.run({ seed: 1, steps });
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
  expectWithin(budget, ['cluster nodes=0 latencyMs=2', `cost ${subject}`]),
);

test.each(['deployment', 'job'])('late watch events waste no write of a %s', (subject) =>
  expectWithin(noWaste, ['cluster nodes=0 latencyMs=2 watchLagMs=60', `cost ${subject}`]),
);
