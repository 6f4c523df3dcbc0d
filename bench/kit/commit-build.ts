/** Builds an earlier commit in a cache directory, without touching the working tree. */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rename, rm, stat, utimes } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { withRegistries } from '../../test/kit/isolated-network.ts';
import { UsageError } from './usage-error.ts';

const repository = resolve(import.meta.dirname, '../..');
const cache = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'gantry-bench');
const maxBuilds = 4;

/** Returns the directory with the sources, dependencies and build of a commit, branch or tag. */
export async function buildCommit(name: string): Promise<string> {
  const git = execa({ cwd: repository });
  const commit = await git({ reject: false })`git rev-parse --verify --end-of-options ${`${name}^{commit}`}`;
  if (commit.failed) throw new UsageError(`"${name}" is not a commit of this repository`);
  const directory = join(cache, commit.stdout);
  if (!existsSync(directory)) {
    console.error(`building ${name} in ${directory}`);
    await mkdir(cache, { recursive: true });
    const draft = await mkdtemp(`${directory}-`);
    try {
      await git({ buffer: { stdout: false } })`git archive ${commit.stdout}`.pipe`tar -x -C ${draft}`;
      // The build installs the dependencies of the commit's own lockfile.
      await withRegistries([process.execPath, 'build.mjs'], { cwd: draft });
      await rename(draft, directory);
    } finally {
      await rm(draft, { recursive: true, force: true });
    }
  }
  await utimes(directory, new Date(), new Date());
  await removeLeastRecentlyUsed();
  return directory;
}

async function removeLeastRecentlyUsed(): Promise<void> {
  const paths = (await readdir(cache)).map((name) => join(cache, name));
  const builds = await Promise.all(paths.map(async (path) => ({ path, usedMs: (await stat(path)).mtimeMs })));
  builds.sort((left, right) => right.usedMs - left.usedMs);
  for (const { path } of builds.slice(maxBuilds)) await rm(path, { recursive: true, force: true });
}
