/**
 * Converts a `KubeConfig` object from @kubernetes/client-node to a Gantry cluster configuration. This file
 * declares its own minimal `KubeConfig` type, so that the SDK does not depend on that package or its type
 * declarations.
 */
import { defaultNamespace } from '../../api/kinds/names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { ClusterConfig } from './cluster-config.ts';
import type { Kubeconfig, KubeconfigUser } from './kubeconfig-fields.ts';
import { identityOf, trustOf } from './kubeconfig-user.ts';

/** The part of client-node's `KubeConfig` that the SDK uses. */
export interface ClientNodeConfig {
  /** Returns a kubeconfig as JSON. */
  exportConfig(): string;
}

/**
 * Returns the configuration of the current context. Throws ApiError BadRequest if there is no usable current
 * context.
 */
export function fromClientNodeConfig(config: ClientNodeConfig): ClusterConfig {
  // The @kubernetes/client-node library exports some unset fields as null. Drop those fields.
  const file: Kubeconfig = JSON.parse(config.exportConfig(), (_key, value) => value ?? undefined);
  const name = file['current-context'] ?? '';
  const context = file.contexts.find((entry) => entry.name === name)?.context;
  const cluster = file.clusters.find((entry) => entry.name === context?.cluster)?.cluster;
  if (!context || !cluster?.server)
    throw new ApiError(
      'BadRequest',
      `the KubeConfig has no cluster for its current context "${name}"; call loadFromFile() or setCurrentContext() first`,
    );
  const user = file.users.find((entry) => entry.name === context.user)?.user ?? {};
  const trust = trustOf(cluster);
  const identity = identityOf(withTokenFile(user), context.user ?? '', { ...cluster, ...trust });
  const namespace = context.namespace || defaultNamespace;
  return { server: cluster.server, namespace, context: name, ...trust, ...identity };
}

/**
 * Converts a kubeconfig user whose token file is set under `auth-provider` to use the standard `tokenFile`
 * field. This is needed because `loadFromCluster()` in @kubernetes/client-node puts the path of the service
 * account token under `auth-provider`.
 */
function withTokenFile(user: KubeconfigUser): KubeconfigUser {
  const { 'auth-provider': provider, ...rest } = user;
  const tokenFile = (provider as { config?: { tokenFile?: string } } | undefined)?.config?.tokenFile;
  return tokenFile ? { ...rest, tokenFile } : user;
}
