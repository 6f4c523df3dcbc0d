/** Installs the programs that builds need, on their first use. */
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { installPackages, packagesScript } from '../../cluster/host/system-packages.ts';
import { ownEngines, withEngines } from '../../lib/engines.ts';
import type { BuildTools } from '../../operations/build/build-tools.ts';
import type { CommandContext } from '../command.ts';

/** How long the CLI waits for buildah to stop after Ctrl-C, so that it can delete the temporary credential files. */
const exitTimeoutMs = 7000;

export function requireLinuxForBuilds(): void {
  if (process.platform !== 'linux')
    throw new ApiError(
      'BadRequest',
      "builds need Linux; build the image with Docker, and push it to the cluster's registry (docs/workloads/builds.md)",
    );
}

export async function buildTools(context: CommandContext): Promise<BuildTools> {
  requireLinuxForBuilds();
  const { client, config } = await context.session();
  await installPackages(packagesScript, ['build']);
  context.setExitTimeout(exitTimeoutMs);
  const env = { ...context.env, ...engineVariables(context.env) };
  return { client, config, env, cacheDirectory: buildCacheDirectory(context) };
}

/** Returns the variables that make a build use the buildah and the skopeo of a release archive. */
function engineVariables(env: CommandContext['env']): Record<string, string> {
  if (ownEngines === undefined) return {};
  return {
    PATH: withEngines(ownEngines, env['PATH']),
    BUILDAH_RUNTIME: env['BUILDAH_RUNTIME'] ?? join(ownEngines, 'bin/runc'),
    CONTAINERS_HELPER_BINARY_DIR: join(ownEngines, 'bin'),
    // Without root, buildah runs a copy of itself in memory, which cannot find libraries relative to its path.
    ...(process.getuid?.() === 0 ? {} : { LD_LIBRARY_PATH: join(ownEngines, 'lib') }),
  };
}

export function buildCacheDirectory({ env }: Pick<CommandContext, 'env'>): string {
  return resolve(env['XDG_CACHE_HOME'] || join(env['HOME'] || homedir(), '.cache'), 'gantry', 'build');
}
