import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { namesHook } from '../../../nodeagent/hooks/names.ts';
import { record } from '../../kit/nodeagent-objects.ts';

const volumeDirectory = mkdtempSync(join(tmpdir(), 'gantry-names-'));
afterAll(() => rmSync(volumeDirectory, { recursive: true }));

/**
 * Containers of one task start concurrently, and the kernel refuses to mount a file that was replaced after
 * it was opened.
 */
it("the hosts, hostname and resolv.conf files are not replaced when the task's next container starts", async () => {
  const node = { volumeDirectory, cgroups: {}, address: '10.0.0.1' };
  const filesOf = async (cid: string): Promise<string[]> => {
    const start = { node, record: record(), cid, spec: {} } as unknown as Start;
    await namesHook(start);
    return (start.spec.mounts ?? []).map(({ source }) => source);
  };
  const first = await filesOf('c-0-0');
  const inodes = first.map((path) => statSync(path).ino);
  await filesOf('c-1-0');
  expect(first).toHaveLength(3);
  expect(first.map((path) => statSync(path).ino)).toEqual(inodes);
});
