import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { readDurations } from './results.ts';
import { plannedSeconds, planShards } from './shards.ts';

it('puts every file into one shard, and keeps each shard within its time', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 0, max: plannedSeconds }), { maxLength: 60 }), (seconds) => {
      const durations = Object.fromEntries(seconds.map((each, index) => [`file-${index}`, each]));
      const shards = planShards(Object.keys(durations), durations);
      expect(shards.flatMap(({ paths }) => paths).sort()).toEqual(Object.keys(durations).sort());
      for (const { paths, seconds } of shards) {
        expect(seconds).toBeLessThanOrEqual(plannedSeconds);
        expect(paths.reduce((sum, path) => sum + durations[path]!, 0)).toBeLessThanOrEqual(2 * seconds);
      }
    }),
  );
});

it('fills the time beside long files with short ones, and with files that have no record', () => {
  expect(planShards(['a', 'b', 'c', 'd', 'new'], { a: 60, b: 800, c: 600, d: 700 })).toEqual([
    { paths: ['b', 'd', 'a'], seconds: 800 },
    { paths: ['c', 'new'], seconds: 600 },
  ]);
});

it('no file of the release tier is too long for a shard', () => {
  expect(Object.entries(readDurations().release).filter(([, seconds]) => seconds > 20 * 60)).toEqual([]);
});
