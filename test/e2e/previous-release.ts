/** Builds the releases 0.1.0 and 0.2.0 from the repository's history. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { execaSync } from 'execa';
import { buildCommit } from '../../bench/kit/commit-build.ts';
import { withRegistries } from '../kit/isolated-network.ts';
import type { Prerequisite } from '../kit/prerequisites.ts';
import { tool } from './programs/installed.ts';

const commit = 'b440ec2288d52457f7bb827ece43cf5a5a1ba554';
const archiveCommit = '98dfbea15ba102358c71373fabfc6838349ccf01';

export const hasHistory: Prerequisite = {
  isMet: !execaSync('git', ['cat-file', '-e', commit], { cwd: import.meta.dirname, reject: false }).failed,
  reason: `this clone lacks the commit ${commit}; run "git fetch --unshallow"`,
  isOptional: true,
};

/** The Node.js on which users ran the earlier releases. 0.1.0 cannot reach etcd under Node.js 25 or later. */
export const node20 = tool('nodejs/20.20.2/bin/node', 'ci');

/** Returns the command line of the `gantry` of 0.1.0, which needs `node20`. */
export async function previousRelease(): Promise<string[]> {
  return [node20.path, join(await buildCommit(commit), 'dist/cli/main.js')];
}

/** Returns the directory with the files of 0.2.0, the first release with an archive. It has the engines that it pins. */
export async function previousArtifacts(): Promise<string> {
  const cwd = await buildCommit(archiveCommit);
  const directory = join(cwd, 'dist/release');
  // The copy has no repository, from which the build would take the time of its files.
  const script = 'npm ci --ignore-scripts --no-audit && SOURCE_DATE_EPOCH=0 npm run release -- x64';
  if (!existsSync(directory)) await withRegistries(['sh', '-c', script], { cwd });
  return directory;
}
