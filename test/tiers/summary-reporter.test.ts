// @module-tag ci
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';

const here = import.meta.dirname;

/** Runs the real Vitest on one file with this body. */
async function run(body: string, { isCi, args = [] }: { isCi: boolean; args?: string[] }) {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-reporter-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const config = `import { SummaryReporter } from '${here}/summary-reporter.ts';
    export default { test: { globals: true, tags: [{ name: 'ci' }, { name: 'release' }], reporters: [new SummaryReporter()] } };`;
  await writeFile(join(directory, 'vitest.config.mjs'), config);
  const imports = `import { needs, program } from '${here}/../kit/prerequisites.ts';`;
  await writeFile(join(directory, 'a.test.js'), `${imports}\n${body}`);
  const vitest = resolve(here, '../../node_modules/vitest/vitest.mjs');
  const options = { cwd: directory, reject: false, env: { CI: isCi ? 'true' : '' } } as const;
  const { stdout, exitCode } = await execa(process.execPath, [vitest, 'run', ...args], options);
  return { lines: stdout.split('\n'), exitCode };
}

const skips = `
  it('runs', needs(program('sh')), () => {});
  describe('tool', needs(program('no-such-tool')), () => describe('inner', () => it('works', () => {})));
  it('long', needs({ isMet: false, reason: 'no data', isOptional: true }), () => {});
  it.skip('forgotten', () => {});`;

it('prints each skip with its reason, and counts skips in the last line', async () => {
  expect(await run(skips, { isCi: false })).toEqual({
    exitCode: 0,
    lines: [
      'skipped: a.test.js > tool > inner > works: no-such-tool is not on the PATH; run "sh test/install-tools.sh"',
      'skipped: a.test.js > long: no data',
      'skipped: a.test.js > forgotten: no reason given; skip with needs()',
      '1 passed, 0 failed, 3 skipped',
    ],
  });
});

it('fails in CI on every skip that is not optional', async () => {
  const { lines, exitCode } = await run(skips, { isCi: true });
  expect(lines.map((line) => line.split(':')[0])).toEqual([
    'skipped',
    'UNEXPECTED SKIP',
    'UNEXPECTED SKIP',
    '1 passed, 2 failed, 1 skipped',
  ]);
  expect(exitCode).toBe(1);
});

it('names the failures after the skips, and counts a failed hook as a failure, not as skips', async () => {
  const body = `describe('broken', () => { beforeAll(() => { throw new Error('no'); }); it('a', () => {}); });
    it('wrong', () => { throw new Error('two\\nlines'); });
    it.skip('forgotten', () => {});`;
  expect(await run(body, { isCi: false })).toEqual({
    exitCode: 1,
    lines: [
      'skipped: a.test.js > forgotten: no reason given; skip with needs()',
      'FAILED: a.test.js > wrong: two lines (line 3)',
      'FAILED: a.test.js > broken: no (line 2)',
      '0 passed, 2 failed, 1 skipped',
    ],
  });
});

it('does not count the tests of other tiers as skipped', async () => {
  const tagged = (tag: string) => `it('${tag}', { tags: ['${tag}'] }, () => {});`;
  const body = `it('unit', () => {}); ${tagged('ci')} ${tagged('release')}`;
  const args = ['--mode', 'ci', '--tags-filter', 'ci && !release'];
  expect(await run(body, { isCi: true, args })).toEqual({
    exitCode: 0,
    lines: ['1 passed, 0 failed, 0 skipped'],
  });
});
