/** For the benchmarks that start servers themselves, instead of with `gantry up`. */
import { join } from 'node:path';
import { withEngines } from '../../lib/engines.ts';
import { releaseTree } from '../../test/e2e/built-command.ts';

/**
 * Gives all servers that start from now on the release's Node.js and etcd. It changes the process, so that it also
 * applies to the peers, and to the kit of an earlier commit in a comparison.
 */
export function useReleaseEngines(): void {
  // Some tests use this kit too, and share their process with other files.
  const tree = process.env['VITEST'] ? undefined : releaseTree();
  if (!tree || process.execPath.startsWith(tree)) return;
  process.execPath = join(tree, 'dist/engines/bin/node');
  process.env['PATH'] = withEngines(join(tree, 'dist/engines'), process.env['PATH']);
}
