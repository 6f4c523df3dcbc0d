// @module-tag ci
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { textOf } from '../structure/source-tree.ts';
import { revertedFixes } from './reverted-fixes.ts';
import { breakages, generateScenario } from './scenario/generate.ts';
import { parseScenario } from './scenario/scenario.ts';
import { Simulator } from './simulator.ts';

let simulator: Simulator;
beforeAll(async () => {
  simulator = await Simulator.open();
});
afterAll(() => simulator.close());

const scenarioIn = (file: string) => parseScenario(readFileSync(join(import.meta.dirname, file), 'utf8'));
const runSeed = (seed: number) => simulator.run({ seed, steps: generateScenario(seed) });

test('a seed replays exactly, whatever its process ran before', async () => {
  const [first, other, again] = [await runSeed(1), await runSeed(2), await runSeed(1)];
  expect(first.failure ?? other.failure, 'npm run simulate -- 1-2 --shrink').toBeUndefined();
  expect(again).toEqual(first);
  expect(other.digest).not.toBe(first.digest);
});

test('the main path of every feature succeeds', async () => {
  const { failure, counts } = await simulator.run(scenarioIn('tour.txt'));
  expect(failure).toBeUndefined();
  expect(Object.keys(counts).filter((what) => what.endsWith('failed'))).toEqual([]);
});

async function expectGuarantees(seed: number): Promise<void> {
  expect((await runSeed(seed)).failure, `npm run simulate -- ${seed} --shrink`).toBeUndefined();
}

const seeds = Array.from({ length: 20 }, (_each, index) => index + 1);
// The first test checks the seeds 1 and 2.
test.each(seeds.slice(2, 10))('seed %i keeps the guarantees', expectGuarantees);
test.each(seeds.slice(10))('seed %i keeps the guarantees', { tags: ['release'] }, expectGuarantees);

test.each(readdirSync(join(import.meta.dirname, 'scenarios')))('%s', async (file) => {
  expect((await simulator.run(scenarioIn(`scenarios/${file}`))).failure).toBeUndefined();
});

test.each(breakages)('gantry why finds a broken %s two services away', async (breakage) => {
  const { failure, counts } = await simulator.run({ seed: 1, steps: [`diagnose ${breakage}`] });
  expect(failure).toBeUndefined();
  expect(counts['why named the cause']).toBe(1);
});

test('a scenario fails if an earlier fault is brought back', async () => {
  const faulty = await Simulator.open(
    revertedFixes.find(({ name }) => name === 'undo-deletes-scaled-claims'),
  );
  const { failure } = await faulty
    .run(scenarioIn('scenarios/undone-scale-up.txt'))
    .finally(() => faulty.close());
  expect(failure?.rule).toBe('R11 claim');
});

test.each(revertedFixes)('the fix $name can still be reverted', ({ edits }) => {
  for (const { file, fixed } of edits) expect(textOf(file).split(fixed).length, `${file}: ${fixed}`).toBe(2);
});
