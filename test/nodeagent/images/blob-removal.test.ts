import { existsSync } from 'node:fs';
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { writeStoreFile } from '../../../nodeagent/images/atomic-file.ts';
import { removeUnusedBlobs } from '../../../nodeagent/images/blob-removal.ts';
import { blobPath } from '../../../nodeagent/images/image-store.ts';

test('a blob is removed if there are no images, but not if they cannot be listed', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-blobs-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const digest = `sha256:${'a'.repeat(64)}`;
  await writeStoreFile(directory, blobPath(directory, digest), 'layer');
  await symlink('images', join(directory, 'images'));
  await expect(removeUnusedBlobs(directory, [digest])).rejects.toThrow('ELOOP');
  expect(existsSync(blobPath(directory, digest))).toBe(true);
  await rm(join(directory, 'images'));
  await removeUnusedBlobs(directory, [digest]);
  expect(existsSync(blobPath(directory, digest))).toBe(false);
});
