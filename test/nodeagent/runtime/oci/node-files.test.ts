/** Which files of a node are hidden from containers without an image. */
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findPrivatePaths, hostMounts, isAtOrBelow } from '../../../../nodeagent/runtime/oci/node-files.ts';

test.each(['/etc/ssl/private', '/etc/shadow', '/etc/ssh', '/root', '/var/lib'])(
  '%s is not mounted',
  (path) => {
    expect(hostMounts.filter((mount) => isAtOrBelow(path, mount))).toEqual([]);
  },
);

test('finds files that ordinary users cannot read, down to the given depth', () => {
  const root = mkdtempSync(join(tmpdir(), 'gantry-node-files-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const modes = {
    'public.pem': 0o644,
    'site.key': 0o600,
    'app/': 0o755,
    'app/group.key': 0o640,
    'app/deep/': 0o755,
    'app/deep/token': 0o600,
    'private/': 0o711,
    'private/inner.key': 0o600,
  };
  for (const [name, mode] of Object.entries(modes)) {
    if (name.endsWith('/')) mkdirSync(join(root, name));
    else writeFileSync(join(root, name), '');
    chmodSync(join(root, name), mode);
  }
  symlinkSync('private', join(root, 'link'));
  const found = (depth: number): string[] =>
    findPrivatePaths(
      [],
      [root, join(root, 'private'), join(root, 'missing')].map((path) => ({ path, depth })),
    )
      .map((path) => relative(root, path))
      .sort();
  expect(found(2)).toEqual(['app/group.key', 'private', 'site.key']);
  expect(found(3)).toEqual(['app/deep/token', 'app/group.key', 'private', 'site.key']);
});
