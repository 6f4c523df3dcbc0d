// @module-tag ci
/** Tests the command-line help of the cluster's component processes. */
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { root } from './structure/source-tree.ts';

it.each([
  ['api/server/main.ts', '--store <url>'],
  ['controllers/main.ts', '--kubeconfig <file>'],
  ['scheduler/main.ts', '--kubeconfig <file>'],
  ['nodeagent/main.ts', '--pki-dir <dir>'],
  ['nodeagent/simulated/main.ts', '--kubeconfig <file>'],
])('%s --help lists the flags and marks the required ones', async (entry, flag) => {
  const { stdout } = await execa(process.execPath, ['--import', 'tsx', entry, '--help'], { cwd: root });
  const [, row] = stdout.split(`  ${flag} `);
  expect(row?.split('\n  --')[0]).toContain('(required)');
});
