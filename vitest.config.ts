import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { setAuthoritiesAside } from './test/kit/extra-authorities.ts';
import { LongestFirst } from './test/kit/longest-first.ts';

setAuthoritiesAside();

/**
 * For what hangs, not for what is slow: the machine may be busy, or of half the usual speed. Waiting for something that
 * never comes ends earlier, and says so (test/kit/eventually.ts).
 */
const limits = { testTimeout: 300_000, hookTimeout: 300_000 };

/**
 * `unit` runs on all cores. `e2e` owns real machines' parts (network namespaces, containers, whole clusters) and runs after it,
 * two files at a time: they wait more than they compute, and what one takes of the machine is as safe from the other as from
 * another user's cluster.
 */
export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        test: {
          name: 'unit',
          include: ['test/**/*.test.ts'],
          exclude: ['test/e2e/**', '**/node_modules/**'],
          ...limits,
          // Files share a process: loading the modules anew for each takes half as long as the tests themselves.
          isolate: false,
          // Vitest itself would leave one core idle: half of a machine with two.
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 0 },
        },
      },
      {
        test: {
          name: 'e2e',
          include: ['test/e2e/**/*.test.ts'],
          ...limits,
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
});
