// @module-tag release
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { withRegistries } from '../../kit/isolated-network.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { root } from '../../structure/source-tree.ts';

/** Builds the checkout's last commit in a new clone, and returns the checksums of the artifacts. */
async function checksums(
  directory: string,
  { umask, timeZone }: { umask: string; timeZone: string },
): Promise<string> {
  const script = `umask ${umask}; git clone -q "$0" "$1"; cd "$1"; npm ci --ignore-scripts; npm run release -- x64`;
  await withRegistries(['sh', '-ec', script, root, directory], { env: { TZ: timeZone } });
  return readFileSync(join(directory, 'dist/release/SHA256SUMS'), 'utf8');
}

it('two builds of a commit have the same bytes', {
  ...needs(program('micromamba')),
  timeout: 1_800_000,
}, async () => {
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-test-reproducible-'));
  onTestFinished(() => rmSync(scratch, { recursive: true, force: true }), 120_000);
  // One after the other, because the first build may fill the package cache.
  const first = await checksums(join(scratch, 'a'), { umask: '022', timeZone: 'UTC' });
  expect(first.trim().split('\n')).toHaveLength(5);
  expect(await checksums(join(scratch, 'other place'), { umask: '002', timeZone: 'Asia/Tokyo' })).toBe(first);
});
