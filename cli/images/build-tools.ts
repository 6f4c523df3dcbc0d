/** Chooses where builds run, and installs the programs that they need on their first use. */
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { installPackages, packagesScript } from '../../cluster/host/system-packages.ts';
import { idMaps, ownAccount } from '../../cluster/local/rootless/subordinate-ids.ts';
import { ownEngines, systemPath } from '../../lib/engines.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { UsageError } from '../../lib/usage-error.ts';
import {
  type BuildTools,
  clearBuildCache,
  engineVariables,
  type Runner,
} from '../../operations/build/build-tools.ts';
import { deleteCache } from '../../operations/build/cluster/cache-claim.ts';
import { newerBuildahDirectory } from '../../operations/build/newer-buildah.ts';
import type { CommandContext } from '../command.ts';
import { localClusterOf, nodeDialOf } from '../compose/local-target.ts';

/** How long the CLI waits for buildah to stop after Ctrl-C, so that it can delete the temporary credential files. */
const exitTimeoutMs = 7000;
const capSysAdmin = 1n << 21n;

function requireLinuxForBuilds(): void {
  if (process.platform !== 'linux')
    throw new ApiError(
      'BadRequest',
      'builds need Linux to run on this machine; unset GANTRY_BUILDER to build in the cluster',
    );
}

export async function buildTools(context: CommandContext): Promise<BuildTools> {
  const builder = await chooseBuilder(context);
  if (builder === 'local') requireLinuxForBuilds();
  const { client, config } = await context.session();
  await installForLocalNodes(context, ['build', 'registry']);
  if (builder === 'local') await installPackages(packagesScript, ['build']);
  context.setExitTimeout(exitTimeoutMs);
  return { client, config, builder, dial: await nodeDialOf(context), ...localRunner(context) };
}

/** Returns the tools for copying and pulling images, which need no buildah. */
export async function copyTools(context: CommandContext): Promise<BuildTools> {
  const { client, config } = await context.session();
  const { env } = context;
  return {
    client,
    config,
    env,
    cacheDirectory: buildCacheDirectory({ env }),
    dial: await nodeDialOf(context),
  };
}

/** The nodes of a local cluster run this machine's programs. Without root, this throws if one is missing. */
export async function installForLocalNodes(context: CommandContext, sets: readonly string[]): Promise<void> {
  const local = process.platform === 'linux' ? await localClusterOf(context) : undefined;
  if (local?.record.nodes.length && local.record.driver !== 'unconfined')
    await installPackages(packagesScript, sets);
}

/** Returns a warning if the programs for builds are missing. Only the deployer finds out whether it needs them. */
export async function installForDeployer(context: CommandContext): Promise<string | undefined> {
  await installForLocalNodes(context, ['git']);
  return installForLocalNodes(context, ['build', 'registry']).then(
    () => undefined,
    () => 'Warning: without the packages for builds, the application cannot build images',
  );
}

/** Empties the cache that a build would use now. */
export async function pruneBuildCache(context: CommandContext): Promise<void> {
  const { io, signal } = context;
  if ((await chooseBuilder(context)) === 'local') {
    requireLinuxForBuilds();
    await clearBuildCache({ ...localRunner(context), signal });
    return io.out('build cache cleared\n');
  }
  const { client, namespace } = await context.session();
  const existed = await deleteCache({ client, namespace });
  io.out(
    existed
      ? `build cache of namespace ${namespace} deleted\n`
      : `namespace ${namespace} has no build cache\n`,
  );
}

/** Returns how to run buildah on this machine. */
function localRunner({ env }: Pick<CommandContext, 'env'>): Omit<Runner, 'signal'> {
  const cacheDirectory = buildCacheDirectory({ env });
  const variables = engineVariables(enginesOf(cacheDirectory), env, { isRoot: process.getuid?.() === 0 });
  return { env: { ...env, ...variables }, cacheDirectory };
}

function enginesOf(cacheDirectory: string): string | undefined {
  const installed = newerBuildahDirectory(cacheDirectory);
  return ownEngines ?? (existsSync(join(installed, 'bin/buildah')) ? installed : undefined);
}

/** Chooses this machine if it can build, and the cluster otherwise. Throws UsageError. */
async function chooseBuilder(context: CommandContext): Promise<'local' | 'cluster'> {
  const { env } = context;
  const chosen = env['GANTRY_BUILDER'];
  if (chosen === 'local' || chosen === 'cluster') return chosen;
  if (chosen) throw new UsageError(`GANTRY_BUILDER must be local or cluster, not ${JSON.stringify(chosen)}`);
  if (process.platform !== 'linux') return 'cluster';
  // Without root, the machine's buildah may store each layer as a full copy. Pruning must work without a cluster.
  if ((await localClusterOf(context).catch(() => undefined))?.record.rootless) return 'cluster';
  const hasBuildah = enginesOf(buildCacheDirectory({ env })) !== undefined || hasProgram('buildah', env);
  const canBuild =
    process.getuid?.() === 0
      ? (hasBuildah || canInstallPackages(env)) && canMount()
      : hasBuildah && hasProgram('newuidmap', env) && hasSubordinateIds() && !isRestricted(env);
  return canBuild ? 'local' : 'cluster';
}

/** Ubuntu allows user namespaces only to the buildah of its own package. */
function isRestricted(env: CommandContext['env']): boolean {
  return (
    enginesOf(buildCacheDirectory({ env })) !== undefined &&
    textOf('/proc/sys/kernel/apparmor_restrict_unprivileged_userns').trim() === '1'
  );
}

function hasProgram(name: string, env: CommandContext['env']): boolean {
  return (env['PATH'] ?? systemPath).split(':').some((directory) => existsSync(join(directory, name)));
}

function canInstallPackages(env: CommandContext['env']): boolean {
  return process.platform === 'linux' && process.getuid?.() === 0 && hasProgram('apt-get', env) && canMount();
}

/** Root in an ordinary container, such as that of a CI job, lacks CAP_SYS_ADMIN. */
function canMount(): boolean {
  const [, mask = '0'] = /^CapEff:\s*(\w+)/m.exec(textOf('/proc/self/status')) ?? [];
  return (BigInt(`0x${mask}`) & capSysAdmin) !== 0n;
}

/** Without a range of user IDs, buildah cannot unpack an image whose files have several owners. */
function hasSubordinateIds(): boolean {
  return tryOrUndefined(() => idMaps(ownAccount())) !== undefined;
}

function textOf(path: string): string {
  return tryOrUndefined(() => readFileSync(path, 'utf8')) ?? '';
}

export function buildCacheDirectory({ env }: Pick<CommandContext, 'env'>): string {
  return resolve(env['XDG_CACHE_HOME'] || join(env['HOME'] || homedir(), '.cache'), 'gantry', 'build');
}
