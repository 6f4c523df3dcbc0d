// @module-tag ci
/** Runs .ci/run in a small project, with the real npm and Vitest. */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { scratchPath } from '../kit/scratch-path.ts';
import { writeFiles } from '../operations/compose/projects.ts';
import { root } from './test-files.ts';

/** The slow tier always fails, because the step after it would find the mounts of other tests. */
async function runWith(files: Record<string, string>, lint = 'true'): Promise<string> {
  const project = scratchPath('gantry-ci-');
  onTestFinished(() => rmSync(project, { recursive: true }));
  const test = `node ${root}/node_modules/vitest/vitest.mjs run`;
  writeFiles(project, {
    ...files,
    'package.json': JSON.stringify({ scripts: { lint, typecheck: 'true', test, 'test:slow': 'false' } }),
    'package-lock.json': '{"lockfileVersion": 3, "packages": {}}',
    '.npmrc': 'offline=true\nupdate-notifier=false',
    'vitest.config.mjs': `import { SummaryReporter } from '${root}/test/tiers/summary-reporter.ts';
      const setupFiles = ['${root}/test/tiers/failure-evidence.ts'];
      export default { test: { globals: true, setupFiles, reporters: [new SummaryReporter()] } };`,
  });
  cpSync(join(root, '.ci'), join(project, '.ci'), { recursive: true });
  const { stdout, exitCode } = await execa(join(project, '.ci/run'), { reject: false });
  expect(exitCode).toBe(1);
  return stdout;
}

const withCluster = `import { trackCluster, untrackCluster } from '${root}/test/kit/cluster-evidence.ts';
  const cluster = { name: 'dev', evidence: async () => 'the state' };
  trackCluster(cluster);
  afterAll(() => untrackCluster(cluster));`;

it('stops at the first failed step', async () => {
  const output = await runWith({}, 'false');
  expect(output).not.toContain('type check');
  expect(output).toMatch(/FAILED: lint\n.*\n1 passed, 1 failed$/);
});

it('continues after a file that passes alone, and names it as flaky', async () => {
  const output = await runWith({
    'test/a.test.js': `import fs from 'node:fs'; ${withCluster}
      it('races', () => expect(fs.mkdirSync('ran', { recursive: true })).toBeUndefined());`,
  });
  expect(output).toMatch(/the state\n.*--- npm test: ok.*\nFLAKY: test\/a.test.js > races/s);
});

it('fails for a file that fails twice, and shows a cluster whose start failed', async () => {
  const output = await runWith({
    'test/a.test.js': `${withCluster} beforeAll(() => { throw new Error('no start'); }); it('works', () => {});`,
  });
  expect(output).toMatch(/once more and alone.*the state\n.*--- npm test: FAILED.*no start.*1 failed$/s);
});

it('gives a skipped test no second attempt', async () => {
  const output = await runWith({ 'test/a.test.js': "it.skip('forgotten', () => {});" });
  expect(output).toContain('--- npm test: FAILED');
  expect(output).not.toContain('once more');
});
