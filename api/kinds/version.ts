/**
 * Gantry's version. Builds of the same version are distinguished by a digest of their sources, which
 * build.mjs injects.
 */

/** The digest of this build's sources. Undefined if Gantry runs directly from source, without a build. */
declare const GANTRY_BUILD: string | undefined;

/** The commit of the checkout when it was built, followed by `-dirty` if files had been changed. Empty without Git. */
declare const GANTRY_COMMIT: string | undefined;

export const gantryVersion = '0.3.0';

/**
 * The Kubernetes minor version that Gantry is compatible with. Gantry serves all API kinds and versions of
 * that release. kubectl warns if its own minor version differs from this one by more than one. Helm charts
 * also check this version.
 */
export const kubernetesMinor = 34;

export const build: string = typeof GANTRY_BUILD === 'undefined' ? '' : GANTRY_BUILD;

const [gitCommit = '', gitTreeState = 'clean'] =
  typeof GANTRY_COMMIT === 'undefined' ? [] : GANTRY_COMMIT.split('-');

/** The fields of a Kubernetes version that identify this build's commit. */
export const commitInfo = { gitCommit, gitTreeState };

/**
 * Appends the build digest to `version` as semver build metadata, which does not affect version precedence.
 */
export function withBuildMetadata(version: string): string {
  if (build === '') return version;
  return `${version}${version.includes('+') ? '.' : '+'}${build}`;
}
