/** Where a checkout or the npm package gets the buildah of the release, if the system's is too old for a Dockerfile. */
import { join } from 'node:path';
import { shellQuoted } from '../../lib/shell-quote.ts';

/** The minor version of the release's buildah (release/locks). */
export const releaseMinorVersion = 43;

/** Builds on this machine prefer the programs in this directory to the system's. */
export function newerBuildahDirectory(cacheDirectory: string): string {
  return join(cacheDirectory, '..', 'buildah');
}

export function installCommand(cacheDirectory: string): string {
  const directory = shellQuoted(newerBuildahDirectory(cacheDirectory));
  return `micromamba create -y --override-channels -c conda-forge -p ${directory} buildah=1.${releaseMinorVersion} runc=1.4`;
}
