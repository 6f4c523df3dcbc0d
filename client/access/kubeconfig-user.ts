/**
 * Converts a kubeconfig user entry to credentials. Unsupported settings are rejected rather than ignored, so
 * that a client never runs with more permissions than intended.
 */
import { readFileSync } from 'node:fs';
import { ApiError } from '../../api/meta/api-error.ts';
import { decodeLeniently } from '../../lib/text-encoding.ts';
import type { ClusterConfig, Impersonation } from './cluster-config.ts';
import { type ExecPlugin, loginVersions } from './exec-plugin.ts';
import type { KubeconfigCluster, KubeconfigExec, KubeconfigUser } from './kubeconfig-fields.ts';

/** The cluster information that can be passed to an exec credential plugin. */
export type KnownCluster = KubeconfigCluster & Pick<ClusterConfig, 'ca'>;

/** Returns the credentials of a kubeconfig user. Throws ApiError BadRequest, naming the invalid field. */
export function identityOf(
  user: KubeconfigUser,
  name: string,
  cluster: KnownCluster,
): Partial<ClusterConfig> {
  const refuse = (why: string): ApiError => new ApiError('BadRequest', `kubeconfig user ${name}: ${why}`);
  if (user['auth-provider'] !== undefined)
    throw refuse('auth-provider is not supported; use exec, a client certificate or a token');
  const { 'client-certificate': certificate, 'client-key': key } = user;
  const clientCertificate = readPem(user['client-certificate-data'], certificate);
  const clientKey = readPem(user['client-key-data'], key);
  if ((clientCertificate === undefined) !== (clientKey === undefined))
    throw refuse('a client certificate and its key must be specified together');
  const { token, tokenFile, username, password, exec } = user;
  if ((token || tokenFile) && username) throw refuse('both a token and a username are set; specify only one');
  if (!token && tokenFile) readReferenced(tokenFile);
  const impersonate = impersonationOf(user, refuse);
  return {
    ...(clientCertificate === undefined ? {} : { clientCertificate }),
    ...(clientKey === undefined ? {} : { clientKey }),
    ...(certificate && key && !user['client-certificate-data'] && !user['client-key-data']
      ? { certificateFiles: { certificate, key } }
      : {}),
    ...(token ? { token } : {}),
    ...(tokenFile ? { tokenFile } : {}),
    ...(username ? { username, password: password ?? '' } : {}),
    ...(exec ? { login: loginProgramOf(exec, cluster, refuse) } : {}),
    ...(impersonate ? { impersonate } : {}),
  };
}

/** Returns the TLS and proxy settings of a kubeconfig cluster entry. */
export function trustOf(cluster: KubeconfigCluster): Partial<ClusterConfig> {
  const ca = readPem(cluster['certificate-authority-data'], cluster['certificate-authority']);
  const caFile = cluster['certificate-authority-data'] ? undefined : cluster['certificate-authority'];
  return {
    ...(ca === undefined ? {} : { ca }),
    ...(caFile ? { caFile } : {}),
    ...(cluster['insecure-skip-tls-verify'] ? { insecureSkipTlsVerify: true } : {}),
    ...(cluster['tls-server-name'] ? { tlsServerName: cluster['tls-server-name'] } : {}),
    ...(cluster['proxy-url'] ? { proxyUrl: cluster['proxy-url'] } : {}),
  };
}

type Refuse = (why: string) => ApiError;

function impersonationOf(
  { as, 'as-uid': uid, 'as-groups': groups, 'as-user-extra': extra }: KubeconfigUser,
  refuse: Refuse,
): Impersonation | undefined {
  if (as)
    return { user: as, ...(uid ? { uid } : {}), ...(groups ? { groups } : {}), ...(extra ? { extra } : {}) };
  if (uid || groups?.length || Object.keys(extra ?? {}).length > 0)
    throw refuse('as-uid, as-groups and as-user-extra require "as" to be set');
  return undefined;
}

/**
 * Validates the `exec` section of a kubeconfig user. `interactiveMode` defaults to IfAvailable, which matches
 * how exec plugins behaved before that field was introduced.
 */
function loginProgramOf(
  { apiVersion = '', command, args, env, interactiveMode = 'IfAvailable', ...exec }: KubeconfigExec,
  cluster: KnownCluster,
  refuse: Refuse,
): ExecPlugin {
  if (!command) throw refuse('exec.command is missing');
  if (!loginVersions.includes(apiVersion))
    throw refuse(
      `exec.apiVersion must be one of ${loginVersions.join(', ')}, not ${JSON.stringify(apiVersion)}`,
    );
  if (!isInteractivity(interactiveMode))
    throw refuse('exec.interactiveMode must be Never, IfAvailable or Always');
  return {
    apiVersion,
    command,
    args: args ?? [],
    env: Object.fromEntries((env ?? []).map(({ name, value }) => [name, value])),
    interactive: interactiveMode,
    ...(exec.installHint ? { installHint: exec.installHint } : {}),
    ...(exec.provideClusterInfo ? { cluster: execClusterInfo(cluster) } : {}),
  };
}

function isInteractivity(word: string): word is ExecPlugin['interactive'] {
  return ['Never', 'IfAvailable', 'Always'].includes(word);
}

function execClusterInfo({ ca, extensions, ...cluster }: KnownCluster): Record<string, unknown> {
  const fields = [
    'server',
    'tls-server-name',
    'insecure-skip-tls-verify',
    'proxy-url',
    'disable-compression',
  ] as const;
  const config = extensions?.find(({ name }) => name === 'client.authentication.k8s.io/exec')?.extension;
  return {
    ...Object.fromEntries(fields.flatMap((field) => (cluster[field] ? [[field, cluster[field]]] : []))),
    ...(ca ? { 'certificate-authority-data': Buffer.from(ca).toString('base64') } : {}),
    ...(config === undefined ? {} : { config }),
  };
}

/**
 * Returns PEM text from the base64 `data` or from the file at `path`. `data` takes precedence, as in kubectl.
 */
export function readPem(data: string | undefined, path: string | undefined): string | undefined {
  if (data) return Buffer.from(data, 'base64').toString();
  return path ? readReferenced(path) : undefined;
}

function readReferenced(path: string): string {
  try {
    return decodeLeniently(readFileSync(path));
  } catch (error) {
    throw new ApiError('BadRequest', `cannot read a file referenced by the kubeconfig: ${path}`, {}, error);
  }
}
