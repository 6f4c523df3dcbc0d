// @module-tag ci
/**
 * Tests exit detection when no inotify instances are available. A user namespace with a limit of 0 simulates
 * that.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';

const code = (directory: string): string => `
  import { ExitFiles } from ${JSON.stringify(resolve('nodeagent/runtime/exit-files.ts'))};
  const exits = new ExitFiles(${JSON.stringify(directory)}, { logger: console });
  await exits.watch((cid) => process.stdout.write(cid, () => process.exit()));
  await exits.write('c-0', 3);`;

it('an agent starts and detects container exits when no inotify instances are available', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-exits-'));
  const script = 'echo 0 > /proc/sys/user/max_inotify_instances && exec "$@"';
  const node = [process.execPath, '--input-type=module', '-e', code(directory)];
  try {
    const inside = ['--user', '--map-root-user', 'sh', '-c', script, 'sh', ...node];
    expect((await execa('unshare', inside)).stdout).toBe('c-0');
  } finally {
    rmSync(directory, { recursive: true });
  }
});
