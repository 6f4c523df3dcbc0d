import { availableParallelism } from 'node:os';
import { delimiter, join } from 'node:path';
import { defineConfig, type TestUserConfig } from 'vitest/config';
import { hideOutboundVariables } from './test/kit/outbound-variables.ts';
import { isolatedForks } from './test/tiers/isolated-forks.ts';
import { LongestFirst } from './test/tiers/longest-first.ts';
import { ResultRecorder } from './test/tiers/result-recorder.ts';
import { SummaryReporter } from './test/tiers/summary-reporter.ts';
import { isTier, type TestFile, testFiles } from './test/tiers/test-files.ts';

hideOutboundVariables();
// Add the tools that test/install-tools.sh installs to the PATH.
process.env['PATH'] += delimiter + join(import.meta.dirname, 'node_modules/.cache/test-tools/bin');

/**
 * These timeouts are only meant to catch tests that hang. They are long because tests can be slow on a busy
 * machine. A test that waits for a condition has a shorter timeout, whose error names the condition
 * (test/kit/eventually.ts).
 */
const limits = { testTimeout: 420_000, hookTimeout: 420_000 };

/**
 * Settings for CPU-bound tests, which use one worker per core. Vitest's default would leave one core idle.
 */
const quick = { ...limits, maxWorkers: availableParallelism(), sequence: { groupOrder: 0 } };

/**
 * Settings for tests that mostly wait for other processes. They use one more worker than there are cores, up to
 * a maximum of six. Further workers add the CPU time of their idle clusters, and gain nothing.
 */
const waiting = {
  ...limits,
  maxWorkers: Math.min(availableParallelism() + 1, 6),
  sequence: { groupOrder: 1 },
};

/**
 * Settings that speed up the tests. Test files share a process, because reloading the modules for each file
 * would add about 50% to the test time. `--max-semi-space-size` gives V8 more memory for short-lived objects,
 * so that it collects garbage less often.
 */
const sharedProcess = { isolate: false, execArgv: ['--max-semi-space-size=64'] };

const [seed, evidence] = ['test/kit/property-seed.ts', 'test/tiers/failure-evidence.ts'];

/** `npm test` runs on the system's Node.js and programs, even if the release has been unpacked for the other tiers. */
const onSystem = { env: { GANTRY_TEST_BUILD: 'checkout' } };

/** Lets Node.js load the TypeScript files itself. Without Vitest's module runner, tests take a third less CPU time. */
const nativeModules: TestUserConfig = {
  experimental: { viteModuleRunner: false, nodeLoader: false },
  // A worker that waits for its cluster would otherwise collect its whole heap again and again.
  execArgv: ['--no-memory-reducer'],
};

const tags = [
  { name: 'ci', description: 'runs in .ci/run, but not in `npm test`' },
  { name: 'release', description: 'runs only in `npm run test:release`' },
];

/** Measures only the code that runs in the tests' own processes, and not that of the clusters which they start. */
const coverage = {
  include: [
    '{api,cli,client,cluster,controllers,dashboard/server,lib,mesos,nodeagent,operations,scheduler}/**/*.ts',
  ],
  reporter: ['text-summary', 'html', 'json'],
  reportOnFailure: true,
};

/** A project is a set of files with the same settings. */
function projectOf({ path, defaultTier }: TestFile): string {
  if (path.startsWith('test/e2e/')) return defaultTier === 'unit' ? 'smoke' : 'e2e';
  return defaultTier === 'unit' ? 'unit' : 'integration';
}

// `--mode TIER` leaves out the files that have no test in that tier.
export default defineConfig(({ mode }) => {
  const files = isTier(mode) ? testFiles.filter(({ tiers }) => tiers.has(mode)) : testFiles;
  // Guests, Ceph and load tests each keep a core busy.
  const slow = mode === 'release' ? { ...waiting, maxWorkers: Math.min(availableParallelism(), 4) } : waiting;
  const pool = isolatedForks();
  const project = (name: string, settings: TestUserConfig) => {
    const include = files.filter((file) => projectOf(file) === name).map(({ path }) => path);
    return { test: { name, include, tags, pool, ...settings, ...(mode === 'ci' && nativeModules) } };
  };
  return {
    test: {
      reporters: ['default', new ResultRecorder(), new SummaryReporter()],
      coverage,
      sequence: { sequencer: LongestFirst },
      projects: [
        project('unit', { ...quick, ...sharedProcess, ...onSystem, setupFiles: [seed] }),
        project('smoke', { ...quick, ...onSystem, setupFiles: [evidence] }),
        project('integration', { ...slow, ...sharedProcess, setupFiles: [seed, evidence] }),
        project('e2e', { ...slow, isolate: false, setupFiles: [evidence] }),
      ],
    },
  };
});
