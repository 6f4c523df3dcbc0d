// @module-tag ci
/** Tests the checks that an agent runs on its machine before it accepts tasks. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { preflight } from '../../../nodeagent/node/preflight.ts';
import { removeTaskDirectory } from '../../../nodeagent/volumes/task-directory.ts';

it('preflight succeeds after an earlier agent was killed during its overlay check', async () => {
  const cgroupParent = `/gantry-test-${randomBytes(3).toString('hex')}`;
  const rootDirectory = mkdtempSync(join(tmpdir(), 'gantry-preflight-'));
  const left = ['lower', 'upper', 'work', 'merged'].map((name) => join(rootDirectory, 'preflight', name));
  try {
    for (const directory of left) mkdirSync(directory, { recursive: true });
    const [lower, upper, work, merged = ''] = left;
    const options = `lowerdir=${lower},upperdir=${upper},workdir=${work}`;
    await runCommand('mount', ['-t', 'overlay', 'overlay', '-o', options, merged]);
    expect(await preflight('oci', { rootDirectory, cgroupParent })).toMatchObject({ driver: 'oci' });
    expect(existsSync(merged)).toBe(false);
  } finally {
    await removeTaskDirectory(rootDirectory);
    rmSync(rootDirectory, { recursive: true, force: true });
    await (await detectCgroups())?.remove(cgroupParent);
  }
});
