/** test/e2e/features/applications.suite.ts runs a Helm that the node found in this way. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { findProgram } from '../../../lib/find-program.ts';
import { deployerToolsHook } from '../../../nodeagent/hooks/deployer-tools.ts';
import type { Start } from '../../../nodeagent/hooks/hook.ts';

const home = realpathSync(mkdtempSync(join(tmpdir(), 'gantry-test-home-')));
afterAll(() => rmSync(home, { recursive: true }));
const missing = ['helm', 'kustomize', 'sops'].find((name) => findProgram(name) === undefined);
for (const directory of ['bin', 'opt']) mkdirSync(join(home, directory));
for (const file of ['opt/tool-1.0', 'bin/git', 'bin/private'])
  writeFileSync(join(home, file), '', { mode: 0o755 });
symlinkSync('../opt/tool-1.0', join(home, `bin/${missing}`));

async function specOf(container: object) {
  const node = { cgroups: {}, programs: { searchPath: `.:${home}/bin` } };
  const start = {
    node,
    root: { from: 'host' },
    container,
    spec: { env: ['PATH=/usr/bin'] },
  } as unknown as Start;
  await deployerToolsHook(start);
  return start.spec;
}

it.skipIf(!missing)("a deployer gets only the file of a tool that only the agent's PATH has", async () => {
  expect(await specOf({ command: ['gantry-deploy'] })).toEqual({
    env: [`PATH=/usr/bin:/run/gantry-tools${home}/opt`],
    mounts: [
      {
        source: `${home}/opt/tool-1.0`,
        destination: `/run/gantry-tools${home}/opt/${missing}`,
        readOnly: true,
      },
    ],
  });
});

it.each([{ command: ['sh'] }, { command: ['gantry-deploy'], image: 'shop' }])(
  '%j gets no tools',
  async (container) => {
    expect(await specOf(container)).toEqual({ env: ['PATH=/usr/bin'] });
  },
);
