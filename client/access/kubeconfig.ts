/**
 * Reads kubeconfig files and resolves a context to the server, CA and credentials of one cluster.
 *
 * Multiple files are merged as in kubectl: the first file to define a cluster, user, context or current
 * context wins. Relative paths are resolved against the file that contains them. JSON files are read without
 * loading the YAML parser, to keep startup fast.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { defaultNamespace } from '../../api/kinds/names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { didYouMean } from '../../api/meta/field-path.ts';
import { kubernetesYaml } from '../../api/meta/yaml-options.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import { isHttpsUrl } from '../../lib/https-url.ts';
import { isJsonObject } from '../../lib/json.ts';
import { isWindows, withSlashes } from '../../lib/platform.ts';
import { decodeText } from '../../lib/text-encoding.ts';
import type { ClusterConfig } from './cluster-config.ts';
import { inClusterConfig } from './in-cluster-config.ts';
import { type Kubeconfig, type KubeconfigCluster, serversExtension } from './kubeconfig-fields.ts';
import { kubeconfigPaths } from './kubeconfig-paths.ts';
import { identityOf, trustOf } from './kubeconfig-user.ts';

export type { Kubeconfig };

/**
 * Returns the configuration of `context`, or of the current context. If neither is set, falls back to the
 * in-cluster configuration. `paths` defaults to the files that kubectl reads.
 */
export async function loadClusterConfig(
  paths: readonly string[] = kubeconfigPaths(),
  context?: string,
): Promise<ClusterConfig> {
  const kubeconfig = await readKubeconfig(paths);
  const isChosen = Boolean(context ?? kubeconfig['current-context']);
  return (isChosen ? undefined : await inClusterConfig()) ?? selectContext(kubeconfig, context);
}

/**
 * Loads the configuration from one explicitly specified kubeconfig. Throws ApiError BadRequest if the file
 * does not exist.
 */
export function loadConfigFile(path: string): Promise<ClusterConfig> {
  if (!existsSync(path)) throw new ApiError('BadRequest', `${path} does not exist`);
  return loadClusterConfig([path]);
}

/**
 * Reads and merges kubeconfig files, skipping missing ones. Paths of referenced files are made absolute; the
 * files are read only when a context is selected. Throws ApiError BadRequest if a file is not a valid
 * kubeconfig.
 */
export async function readKubeconfig(paths: readonly string[]): Promise<Kubeconfig> {
  const merged: Kubeconfig = { apiVersion: 'v1', kind: 'Config', clusters: [], users: [], contexts: [] };
  for (const path of paths) {
    const file = await readOne(path);
    if (!file) continue;
    merged['current-context'] ||= file['current-context'] ?? '';
    addMissing(merged.clusters, file.clusters);
    addMissing(merged.users, file.users);
    addMissing(merged.contexts, file.contexts);
  }
  return merged;
}

/**
 * Resolves a context, by default the current one. Throws ApiError NotFound if the context does not exist, and
 * BadRequest if its cluster or user is missing or invalid.
 */
export async function selectContext(kubeconfig: Kubeconfig, wanted?: string): Promise<ClusterConfig> {
  const name = wanted ?? kubeconfig['current-context'];
  if (!name) {
    const advice = isWindows
      ? 'set KUBECONFIG to the file of your cluster'
      : "'gantry up' starts a local cluster";
    throw new ApiError(
      'NotFound',
      `no cluster is selected: the kubeconfig has no current context; ${advice}`,
    );
  }
  const context = kubeconfig.contexts.find((entry) => entry.name === name)?.context;
  if (!context) throw unknownContext(kubeconfig, name);
  const cluster = kubeconfig.clusters.find((entry) => entry.name === context.cluster)?.cluster;
  if (!cluster?.server) {
    throw new ApiError('BadRequest', `kubeconfig context ${name}: no server for cluster ${context.cluster}`);
  }
  const user = kubeconfig.users.find((entry) => entry.name === context.user)?.user ?? {};
  const namespace = context.namespace || defaultNamespace;
  const trust = trustOf(cluster);
  const identity = identityOf(user, context.user ?? '', { ...cluster, ...trust });
  const servers = serversOf(cluster, context.cluster ?? '');
  return { server: cluster.server, namespace, context: name, ...servers, ...trust, ...identity };
}

/** Returns the NotFound error for an unknown context, with a suggestion or the list of available contexts. */
export function unknownContext({ contexts }: Kubeconfig, wanted: string): ApiError {
  const names = contexts.map(({ name }) => name);
  const guess = didYouMean(wanted, names);
  const hint = guess
    ? `did you mean "${guess}"?`
    : `available contexts: ${names.slice(0, 10).join(', ') || 'none'}`;
  return new ApiError('NotFound', `kubeconfig has no context "${wanted}"; ${hint}`);
}

/** Maps each cluster entry of a merged kubeconfig to the file that defined it. */
const fileOf = new WeakMap<KubeconfigCluster, string>();

function serversOf(
  cluster: KubeconfigCluster,
  name: string,
): Pick<ClusterConfig, 'servers' | 'serversFile'> | undefined {
  const servers = cluster.extensions?.find((extension) => extension.name === serversExtension)?.extension;
  if (servers === undefined) return undefined;
  if (!Array.isArray(servers) || !servers.every(isHttpsUrl))
    throw new ApiError(
      'BadRequest',
      `kubeconfig cluster ${name}: its extension ${serversExtension} must be a list of https URLs`,
    );
  const path = fileOf.get(cluster);
  return { servers, ...(path ? { serversFile: { path, cluster: name } } : {}) };
}

async function readOne(path: string): Promise<Kubeconfig | undefined> {
  let text: string;
  try {
    text = decodeText(await readFile(path));
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined;
    throw new ApiError('BadRequest', `kubeconfig ${path} cannot be read: ${messageOf(error)}`, {}, error);
  }
  const file = checked(await parse(text, path), path);
  for (const { cluster } of file.clusters) fileOf.set(cluster, path);
  return withAbsolutePaths(file, dirname(resolve(path)));
}

async function parse(text: string, path: string): Promise<unknown> {
  if (text.trim() === '') return {};
  if (text.trimStart().startsWith('{')) {
    try {
      return JSON.parse(text);
    } catch {
      // Fall back to the YAML parser, because flow-style YAML starts like JSON.
    }
  }
  const { default: yaml } = await import('yaml');
  try {
    return yaml.parse(text, kubernetesYaml) ?? {};
  } catch (error) {
    const why = error instanceof Error ? error.message.split('\n')[0] : String(error);
    throw new ApiError('BadRequest', `kubeconfig ${path} is neither JSON nor YAML: ${why}`, {}, error);
  }
}

const lists = { clusters: 'cluster', users: 'user', contexts: 'context' } as const;

/** Validates the structure of a parsed kubeconfig, just enough for later code to rely on its type. */
function checked(file: unknown, path: string): Kubeconfig {
  const bad = (what: string): ApiError => new ApiError('BadRequest', `kubeconfig ${path}: ${what}`);
  if (!isJsonObject(file)) throw bad('the document must be a mapping with clusters, users and contexts');
  if (file['kind'] !== undefined && file['kind'] !== 'Config') throw bad(`kind must be Config`);
  for (const [list, part] of Object.entries(lists)) {
    const entries = (file[list] ??= []);
    if (!Array.isArray(entries)) throw bad(`${list} must be a list`);
    entries.forEach((entry, position) => {
      if (!isJsonObject(entry) || typeof entry['name'] !== 'string')
        throw bad(`${list}[${position}] needs a name`);
      if (!isJsonObject((entry[part] ??= {}))) throw bad(`${list}[${position}].${part} must be a mapping`);
    });
  }
  return file as unknown as Kubeconfig;
}

function withAbsolutePaths(file: Kubeconfig, directory: string): Kubeconfig {
  const absolute = <T extends object>(part: T, fields: readonly (keyof T)[]): void => {
    for (const field of fields) {
      const path = part[field];
      if (typeof path === 'string' && path !== '') Object.assign(part, { [field]: resolve(directory, path) });
    }
  };
  for (const { cluster } of file.clusters) absolute(cluster, ['certificate-authority']);
  for (const { user } of file.users) {
    absolute(user, ['client-certificate', 'client-key', 'tokenFile']);
    // A command without a slash is looked up in PATH.
    if (user.exec?.command && withSlashes(user.exec.command).includes('/')) absolute(user.exec, ['command']);
  }
  return file;
}

function addMissing<T extends { name: string }>(into: T[], from: readonly T[]): void {
  for (const entry of from) if (!into.some(({ name }) => name === entry.name)) into.push(entry);
}
