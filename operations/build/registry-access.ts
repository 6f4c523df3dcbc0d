/** Prepares pushes to the cluster's registry, and passes the user's cluster credentials to buildah. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { repositoryOf, repositoryPath } from '../../api/kinds/images/registry-names.ts';
import { Node } from '../../api/kinds/resources.ts';
import type { ImageName } from '../../api/kinds/tasks/image-reference.ts';
import { ApiError, undefinedIf } from '../../api/meta/api-error.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { credentialsOf } from '../../client/access/credentials.ts';
import { knownServers } from '../../client/access/known-servers.ts';
import { requestServer } from '../../client/transport/server-request.ts';
import { systemClock } from '../../lib/clock.ts';
import { bareHost } from '../../lib/ip-address.ts';
import { readAll } from '../../lib/read-all.ts';
import { type BuildTools, type ToolRequest, withPrivateDirectory } from './build-tools.ts';
import { findStored } from './cluster-images.ts';

export interface RegistryLogin {
  /** Returns the image's name at the API server, as `docker://HOST/NAMESPACE/NAME:TAG`. */
  urlOf: (name: ImageName) => string;
  /** Flags without their leading dashes. */
  flags: string[];
  env: BuildTools['env'];
  /** The temporary directory that holds the credentials. */
  directory: string;
}

/** Calls `work` with the credentials in temporary files, so that they never appear in a process list. */
export function withRegistryLogin<T>(
  { config, namespace, env }: ToolRequest,
  work: (login: RegistryLogin) => Promise<T>,
): Promise<T> {
  return withPrivateDirectory(async (directory) => {
    const { host, hostname } = registryUrl(config);
    const { headers, clientCertificate, clientKey } = await credentialsOf(config, systemClock).current();
    const [, token] = /^Bearer (.+)$/.exec(String(headers['authorization'])) ?? [];
    const auths = token === undefined ? {} : { [host]: { auth: btoa(`token:${token}`) } };
    const files = {
      'auth.json': JSON.stringify({ auths }),
      'ca.crt': config.ca,
      'client.cert': clientCertificate,
      'client.key': clientKey,
    };
    for (const [name, text] of Object.entries(files))
      if (text) await writeFile(join(directory, name), text, { mode: 0o600 });
    const direct = [env['NO_PROXY'] || env['no_proxy'] || [], bareHost(hostname)].flat().join(',');
    return work({
      directory,
      urlOf: (name) => `docker://${host}/${namespace}/${repositoryOf(name)}${versionSuffix(name)}`,
      flags: [
        `authfile=${join(directory, 'auth.json')}`,
        `cert-dir=${directory}`,
        `tls-verify=${!config.insecureSkipTlsVerify}`,
      ],
      env: config.proxyUrl === undefined ? { NO_PROXY: direct } : { HTTPS_PROXY: config.proxyUrl },
    });
  });
}

/** Returns the name with its registry, so that a short name means Docker Hub whatever registries.conf says. */
export function qualifiedName(name: ImageName): string {
  return `${name.registry}/${name.repository}${versionSuffix(name)}`;
}

function versionSuffix({ tag, digest }: ImageName): string {
  return digest === undefined ? `:${tag}` : `@${digest}`;
}

function registryUrl(config: ClusterConfig): Pick<URL, 'host' | 'hostname'> {
  const { hostname, port, pathname } = new URL(knownServers(config).inOrder()[0] ?? config.server);
  const unsupported =
    (config.impersonate && 'impersonation') ||
    (config.tlsServerName && config.tlsServerName !== hostname && 'tls-server-name') ||
    (pathname !== '/' && 'a server URL with a path') ||
    (hostname.startsWith('[') && "an IPv6 address in place of the server's host name");
  if (unsupported)
    throw new ApiError(
      'BadRequest',
      `buildah does not support ${unsupported}; use another kubeconfig context`,
    );
  // Always add the port. Otherwise a host name without a dot would be parsed as a Docker Hub user name.
  return { hostname, host: `${hostname}:${port || 443}` };
}

/** Like `requirePushAccess`, and also refuses a kubeconfig context that buildah cannot use. */
export async function preparePush(request: ToolRequest, name: ImageName): Promise<void> {
  registryUrl(request.config);
  await requirePushAccess(request, name);
}

/**
 * Begins an upload and cancels it. The request starts the cluster's registry on its first use, and reveals a
 * missing permission or namespace without waiting for a long build.
 */
export async function requirePushAccess(request: ToolRequest, name: ImageName): Promise<void> {
  const { config, namespace, signal } = request;
  await requireVolumes(request);
  const path = `${repositoryPath(namespace, repositoryOf(name))}/blobs/uploads/`;
  const response = await requestServer(config, { method: 'POST', path, signal });
  const { statusCode = 500, headers } = response;
  const body = (await readAll(response)).toString();
  if (headers['docker-distribution-api-version'] === undefined)
    throw new ApiError(
      'NotFound',
      `${config.server} has no image registry (status ${statusCode}); if it runs an earlier release, run 'gantry upgrade'`,
    );
  if (headers.location === undefined) throw ApiError.fromStatus(JSON.parse(body), statusCode);
  (await requestServer(config, { method: 'DELETE', path: headers.location, signal })).resume();
}

/** Fails at once on a cluster of plain processes or simulated nodes, where the registry would never start. */
async function requireVolumes({ client, signal }: ToolRequest): Promise<void> {
  const nodes = await client.list(Node, { limit: 20, signal }).catch(undefinedIf('Forbidden'));
  if (!nodes || nodes.metadata.continue || nodes.items.some(({ status }) => status.volumeDirectory)) return;
  throw new ApiError(
    'BadRequest',
    "no node of this cluster can store images, because none runs containers with volumes; on Linux, 'gantry up' says what containers need",
  );
}

/** Returns whether the registry has the image's manifest. The manifest is gone if the registry's volume was lost. */
export async function hasContent(
  { config, namespace, signal }: ToolRequest,
  name: ImageName,
): Promise<boolean> {
  const path = `${repositoryPath(namespace, repositoryOf(name))}/manifests/${name.digest ?? name.tag}`;
  return (await requestServer(config, { method: 'HEAD', path, signal })).resume().statusCode === 200;
}

/** A part of an image's configuration, with the field names of the image format. */
export interface ImageSettings {
  Volumes?: Record<string, unknown> | null;
  Healthcheck?: { Test?: string[] | null } | null;
}

/** Returns no settings for an image that the namespace does not store, or that has several platforms. */
export async function storedImageSettings(request: ToolRequest, name: ImageName): Promise<ImageSettings> {
  const { config, namespace, signal } = request;
  const { version } = await findStored(request, name);
  if (!version?.configDigest) return {};
  const path = `${repositoryPath(namespace, repositoryOf(name))}/blobs/${version.configDigest}`;
  const response = await requestServer(config, { method: 'GET', path, signal });
  const body = await readAll(response);
  return response.statusCode === 200 ? (JSON.parse(body.toString()).config ?? {}) : {};
}
