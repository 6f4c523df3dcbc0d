import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { Runc } from '../../../../../nodeagent/runtime/oci/runtimes/runc.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-runc-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** The first line of `--version` on Debian 12, Ubuntu 22.04 and conda-forge, and for crun. */
it.each([
  ['runc version 1.1.5+ds1', 'runc://1.1.5', true],
  ['runc version 1.1.10', 'runc://1.1.10', true],
  ['runc version 1.1.11', 'runc://1.1.11', false],
  ['runc version 1.1.12-0ubuntu2~22.04.1', 'runc://1.1.12-0ubuntu2~22.04.1', false],
  ['runc version 1.4.0-rc.1', 'runc://1.4.0-rc.1', false],
  ['runc version 2.0.0', 'runc://2.0.0', false],
  ['crun version 1.8.1', 'crun://1.8.1', true],
])(
  'the output "%s" is parsed as %s, and needs ID mappings to join a user namespace: %s',
  async (words, version, wants) => {
    const file = join(directory, 'runc');
    writeFileSync(file, `#!/bin/sh\necho '${words}'\n`, { mode: 0o755 });
    const runc = new Runc(file, directory);
    expect(await runc.version()).toBe(version);
    expect(await runc.wantsJoinedIds()).toBe(wants);
  },
);
