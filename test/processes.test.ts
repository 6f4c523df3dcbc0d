// @module-tag ci
/** Tests the command-line help of the cluster's component processes. */
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { builtScript } from './e2e/built-command.ts';

it.each([
  ['api/server/main', '--store <url>'],
  ['controllers/main', '--kubeconfig <file>'],
  ['scheduler/main', '--kubeconfig <file>'],
  ['nodeagent/main', '--pki-dir <dir>'],
  ['nodeagent/simulated/main', '--kubeconfig <file>'],
])('%s --help lists the flags and marks the required ones', async (entry, flag) => {
  const { stdout } = await execa(process.execPath, [builtScript(entry), '--help']);
  const [, row] = stdout.split(`  ${flag} `);
  expect(row?.split('\n  --')[0]).toContain('(required)');
});
