/**
 * Reads kubeconfig files and picks one context: server, authority and identity of one cluster.
 *
 * Several files are merged as kubectl merges them: the first to name a cluster, user, context or current
 * context wins. Relative paths in a file are relative to that file. JSON is read without loading the
 * YAML parser, which a short-lived process would feel.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { defaultNamespace } from '../../api/kinds/names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { didYouMean } from '../../api/meta/field-path.ts';
import { kubernetesYaml } from '../../api/meta/yaml-reading.ts';
import { messageOf } from '../../lib/errors.ts';
import { isHttpsUrl } from '../../lib/https-url.ts';
import { isJsonObject } from '../../lib/json.ts';
import { decodeText } from '../../lib/text-encoding.ts';
import type { ClusterConfig } from './cluster-config.ts';
import { inClusterConfig } from './in-cluster-config.ts';
import { type Kubeconfig, type KubeconfigCluster, serversExtension } from './kubeconfig-fields.ts';
import { kubeconfigPaths } from './kubeconfig-paths.ts';
import { identityOf, trustOf } from './kubeconfig-user.ts';

export type { Kubeconfig };

/** The configuration of `context`, or of the current one; where there is none, a task's own cluster. `paths`: by default kubectl's. */
export async function loadClusterConfig(
  paths: readonly string[] = kubeconfigPaths(),
  context?: string,
): Promise<ClusterConfig> {
  const kubeconfig = await readKubeconfig(paths);
  const isChosen = Boolean(context ?? kubeconfig['current-context']);
  return (isChosen ? undefined : await inClusterConfig()) ?? selectContext(kubeconfig, context);
}

/** That of one file, for a program that is told to use it. Throws ApiError BadRequest when it is not there. */
export function loadConfigFile(path: string): Promise<ClusterConfig> {
  if (!existsSync(path)) throw new ApiError('BadRequest', `${path} is not there`);
  return loadClusterConfig([path]);
}

/**
 * Reads and merges the files that exist. All embedded: file references are replaced by their contents
 * only when selected, but made absolute here. Throws BadRequest for a file that is no kubeconfig.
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

/** Throws NotFound when there is no such context, BadRequest when what it names is missing or unusable. */
export async function selectContext(kubeconfig: Kubeconfig, wanted?: string): Promise<ClusterConfig> {
  const name = wanted ?? kubeconfig['current-context'];
  if (!name) {
    throw new ApiError(
      'NotFound',
      "no cluster is selected: the kubeconfig has no current context; 'gantry up' starts a local cluster",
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

/** Says which contexts there are instead. */
export function unknownContext({ contexts }: Kubeconfig, wanted: string): ApiError {
  const names = contexts.map(({ name }) => name);
  const guess = didYouMean(wanted, names);
  const hint = guess ? `did you mean "${guess}"?` : `it has ${names.slice(0, 10).join(', ') || 'none'}`;
  return new ApiError('NotFound', `kubeconfig has no context "${wanted}"; ${hint}`);
}

/** Which file a cluster came from: they are merged. */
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
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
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
      // Flow-style YAML begins like JSON.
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

/** Checks as much as is needed so that nothing later trips over the shape. */
function checked(file: unknown, path: string): Kubeconfig {
  const bad = (what: string): ApiError => new ApiError('BadRequest', `kubeconfig ${path}: ${what}`);
  if (!isJsonObject(file)) throw bad('it must be a mapping with clusters, users and contexts');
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
    // A name alone is looked for on the PATH.
    if (user.exec?.command?.includes('/')) absolute(user.exec, ['command']);
  }
  return file;
}

function addMissing<T extends { name: string }>(into: T[], from: readonly T[]): void {
  for (const entry of from) if (!into.some(({ name }) => name === entry.name)) into.push(entry);
}
