/** Provides the files of `npm run release` to the tests. */
import { join } from 'node:path';
import { gantryVersion } from '../../../api/kinds/version.ts';
import { withRegistries } from '../../kit/isolated-network.ts';
import { root } from '../../structure/source-tree.ts';

export const archiveName = `gantry-${gantryVersion}-linux-x64.tar.gz`;
export const debName = `gantry_${gantryVersion}_amd64.deb`;

/**
 * Returns the directory of the artifacts: GANTRY_RELEASE, or else dist/release. A build of changed sources deletes
 * the latter, and the first test that needs it then builds it again.
 */
export async function releaseArtifacts(): Promise<string> {
  const given = process.env['GANTRY_RELEASE'];
  if (given) return given;
  const script = `node build.mjs && { [ -e dist/release/${archiveName} ] || npm run release -- x64; }`;
  await withRegistries(['flock', join(root, 'node_modules/.release.lock'), 'sh', '-c', script], {
    cwd: root,
  });
  return join(root, 'dist/release');
}
