import { availableParallelism } from 'node:os';
import { delimiter, join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { hideExtraCaCerts } from './test/kit/extra-authorities.ts';
import { LongestFirst } from './test/kit/longest-first.ts';
import { SummaryReporter } from './test/kit/summary-reporter.ts';
import { filesOf } from './test/suites.ts';

hideExtraCaCerts();
// What test/install-tools.sh installs.
process.env['PATH'] += delimiter + join(import.meta.dirname, 'node_modules/.cache/test-tools/bin');

/**
 * These limits catch tests that hang, not tests that are slow: the machine may be busy. A wait for a condition ends earlier,
 * and names the condition (test/kit/eventually.ts).
 */
const limits = { testTimeout: 300_000, hookTimeout: 300_000 };

/** These tests compute: one worker for each core. Vitest's default would leave one core idle. */
const quick = { ...limits, maxWorkers: availableParallelism(), sequence: { groupOrder: 0 } };

/** These tests mostly wait for other processes, so one more file runs at once than there are cores. */
const waiting = {
  ...limits,
  maxWorkers: Math.min(availableParallelism() + 1, 6),
  sequence: { groupOrder: 1 },
};

/** Loading the modules again for each file would take half as long as the tests. A larger young heap spares collections. */
const sharedProcess = { isolate: false, execArgv: ['--max-semi-space-size=64'] };

export default defineConfig({
  test: {
    reporters: ['default', new SummaryReporter()],
    sequence: { sequencer: LongestFirst },
    projects: [
      { test: { name: 'unit', include: filesOf('unit'), ...quick, ...sharedProcess } },
      { test: { name: 'smoke', include: filesOf('smoke'), ...quick } },
      { test: { name: 'integration', include: filesOf('integration'), ...waiting, ...sharedProcess } },
      { test: { name: 'e2e', include: filesOf('e2e'), ...waiting } },
    ],
  },
});
