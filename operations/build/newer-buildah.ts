/** Where a checkout or the npm package gets the buildah of the release, if the system's is too old for a Dockerfile. */
import { join } from 'node:path';
import { shellQuoted } from '../../lib/shell-quote.ts';

/** The version in release/locks. buildah refuses to work without netavark, although Gantry's builds never run it. */
const condaPackages = ['buildah=1.43', 'netavark'];

/** Builds on this machine prefer the programs in this directory to the system's. */
export function newerBuildahDirectory(cacheDirectory: string): string {
  return join(cacheDirectory, '..', 'buildah');
}

/** Returns the end of the error for a feature that the builder's buildah lacks. */
export function upgradeAdvice({
  cacheDirectory,
  isInTask,
}: {
  cacheDirectory: string;
  isInTask: boolean;
}): string {
  // Both the release and conda-forge have this version only for x64.
  if (process.arch !== 'x64') return 'change the instruction, or install a newer buildah';
  if (isInTask) return 'install Gantry on the nodes from the release archive, which brings a newer one';
  const directory = shellQuoted(newerBuildahDirectory(cacheDirectory));
  return `to get a newer one, run: micromamba create -y --override-channels -c conda-forge -p ${directory} ${condaPackages.join(' ')}`;
}
