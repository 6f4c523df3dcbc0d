/** Builds the released 0.1.0 from the repository's history. */
import { join } from 'node:path';
import { execaSync } from 'execa';
import { buildCommit } from '../../bench/kit/commit-build.ts';
import type { Prerequisite } from '../kit/prerequisites.ts';

const commit = 'b440ec2288d52457f7bb827ece43cf5a5a1ba554';

export const hasHistory: Prerequisite = {
  isMet: !execaSync('git', ['cat-file', '-e', commit], { cwd: import.meta.dirname, reject: false }).failed,
  reason: `this clone lacks the commit ${commit}; run "git fetch --unshallow"`,
  isOptional: true,
};

/** Returns the command line of that release's `gantry`. */
export async function previousRelease(): Promise<string[]> {
  return [process.execPath, join(await buildCommit(commit), 'dist/cli/main.js')];
}
