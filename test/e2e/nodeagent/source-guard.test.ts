// @module-tag ci
/** Tests protection against source address spoofing by tasks, on a real kernel. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';

it('a task can send only from its own addresses, even during an agent restart', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'source-network-'));
  const script = join(import.meta.dirname, 'source-network.ts');
  const own = ['--net', '--mount', '--pid', '--fork', '--mount-proc'];
  const { stdout } = await execa('unshare', [...own, process.execPath, script, directory]);
  rmSync(directory, { recursive: true });
  expect(JSON.parse(stdout)).toEqual({
    heard: ['after', 'as itself', 'before'].flatMap((each) => [each, `${each}, by IPv6`]),
    isStillKnown: true,
    isStillThere: true,
    left: '',
  });
});
