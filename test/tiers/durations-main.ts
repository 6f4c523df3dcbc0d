/** `npm run test:durations` updates durations.json from the files that passed in their last run in this checkout. */
import { writeFileSync } from 'node:fs';
import { durationsFile, ResultLog, readDurations } from './results.ts';
import { root, type Tier, testFiles } from './test-files.ts';

/** The order of shorter files does not matter. The release tier needs every duration for its shards. */
const shortestKept: Record<Tier, number> = { unit: 3, ci: 10, release: 0 };

const durations = readDurations();
for (const tier of ['unit', 'ci', 'release'] as const) {
  const results = new ResultLog(root).latest(tier);
  const entries = testFiles.flatMap(({ path, tiers }) => {
    const result = results.get(path);
    const seconds = result?.failures.length === 0 ? Math.ceil(result.seconds) : durations[tier][path];
    return tiers.has(tier) && seconds !== undefined && seconds >= shortestKept[tier] ? [[path, seconds]] : [];
  });
  durations[tier] = Object.fromEntries(entries);
}
writeFileSync(durationsFile, `${JSON.stringify(durations, null, 2)}\n`);
