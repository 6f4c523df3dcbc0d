import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { packRelease } from '../../../cluster/upgrade/pack-release.ts';
import { withRelease } from '../../../cluster/upgrade/release.ts';
import { needs, root } from '../../kit/prerequisites.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

describe('with a full temporary directory', needs(root), () => {
  const scratch = scratchPath('gantry-test-full-');
  const [build, small, archive] = ['build', 'small', 'release.tar.gz'].map((name) => join(scratch, name)) as [
    string,
    string,
    string,
  ];
  const advice = `the disk of ${small} is full, and preparing a release needs about 1 GB; free some space, or set TMPDIR`;

  beforeAll(async () => {
    const files = {
      'package.json': '{}',
      'cluster/system-packages.sh': '',
      'dist/large': randomBytes(300_000),
    };
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(build, path)), { recursive: true });
      writeFileSync(join(build, path), content);
    }
    await packRelease(build, archive);
    mkdirSync(small);
    await execa('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'tmpfs', small]);
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await execa('umount', [small]);
    rmSync(scratch, { recursive: true });
  });

  it('unpacking a release names the disk, and leaves no files', async () => {
    vi.stubEnv('TMPDIR', small);
    await expect(withRelease(archive, { err: () => {} }, async () => {})).rejects.toThrow(advice);
    expect(readdirSync(small)).toEqual([]);
  });

  it('packing a release names the disk', async () => {
    vi.stubEnv('TMPDIR', small);
    await expect(packRelease(build, join(small, 'release.tar.gz'))).rejects.toThrow(advice);
  });
});
