/**
 * Keeps the layers of each image's latest builds in the build cache, and removes those of its earlier builds.
 *
 * Each stage of a finished build gets a tag. When buildah removes the last tag of an image, it also removes the layers
 * that no other image has. The file `builds/<hash of the image's name>/<image ID>` lists the tags of one build, and its
 * mtime is the last time that a build had this result.
 *
 * Invariant: nothing is removed while a build runs, because buildah fails if a cached layer disappears.
 */
import { existsSync } from 'node:fs';
import { mkdir, open, readdir, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { keptVersions } from '../../api/kinds/images/image-retention.ts';
import { messageOf } from '../../lib/errors.ts';
import { sha256Hex } from '../../lib/sha256.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { flock } from '../../nodeagent/file-lock.ts';
import type { StageRequest } from './build-stage.ts';
import { buildah } from './build-tools.ts';

const lockName = 'lock';

/** Runs `build`, which returns the IDs of its stages' images with the result first, and returns the result's ID. */
export async function withCacheRetention(
  request: StageRequest,
  build: () => Promise<[string, ...string[]]>,
): Promise<string> {
  const { cacheDirectory, signal, onOutput } = request;
  const directory = join(cacheDirectory, 'tmp', 'builds');
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const lock = await open(join(directory, lockName), 'a+', 0o600);
  try {
    // On a file system without locks, builds still run, and nothing is removed.
    await succeeds(flock(lock, signal, ['-s']));
    const ids = await build();
    try {
      await recordBuild(request, directory, ids);
      // Of several builds that run at once, the last one to end gets the exclusive lock.
      if (await succeeds(flock(lock, signal, ['-x', '-n']))) await removeEarlierBuilds(request, directory);
    } catch (error) {
      signal.throwIfAborted();
      onOutput(`Warning: ${messageOf(error)}`);
    }
    return ids[0];
  } finally {
    await lock.close();
  }
}

async function recordBuild(
  request: StageRequest,
  directory: string,
  ids: [string, ...string[]],
): Promise<void> {
  // A pipeline tags each image with its commit, and all of those are builds of one image.
  const key = sha256Hex(request.name.replace(/:[0-9a-f]{7,40}$/, '')).slice(0, 16);
  const path = join(directory, key, ids[0]);
  if (existsSync(path)) return utimes(path, new Date(), new Date());
  const tags = ids.map((_, index) => `localhost/built/${key}:${ids[0].slice(0, 16)}-${index}`);
  await mkdir(join(directory, key), { recursive: true });
  await writeFile(path, tags.join('\n'));
  for (const [index, id] of ids.entries())
    await buildah(request, {
      args: ['tag', id, tags[index]!],
      failure: 'cannot record the build in the cache',
    });
}

async function removeEarlierBuilds(request: StageRequest, directory: string): Promise<void> {
  for (const key of await readdir(directory)) {
    if (key === lockName) continue;
    const paths = (await readdir(join(directory, key))).map((id) => join(directory, key, id));
    if (paths.length <= keptVersions.untagged) continue;
    const builds = await Promise.all(paths.map(async (path) => ({ path, atMs: (await stat(path)).mtimeMs })));
    for (const { path } of builds
      .sort((left, right) => right.atMs - left.atMs)
      .slice(keptVersions.untagged)) {
      const args = ['rmi', ...(await readFile(path, 'utf8')).split('\n')];
      try {
        await buildah(request, { args, failure: 'cannot remove an earlier build from the cache' });
      } finally {
        // A build that was killed can have recorded a tag that it never added, so a second attempt would fail too.
        if (!request.signal.aborted) await rm(path);
      }
    }
  }
}
