import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { installPackages } from '../../../cluster/host/system-packages.ts';

it('installPackages runs the install script only if packages are needed', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-packages-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [script, asked] = [join(directory, 'install.sh'), join(directory, 'asked')];
  writeFileSync(script, `echo "asked: $*" >> '${asked}'\n`);
  await installPackages(script, []);
  await installPackages(script, ['node', 'etcd']);
  expect(readFileSync(asked, 'utf8')).toBe('asked: node etcd\n');
});
