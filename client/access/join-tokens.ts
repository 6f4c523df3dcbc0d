/**
 * Creates the tokens that machines use to join a cluster. A token lets a machine obtain certificates, so the
 * user who creates the token needs permission to approve the machine's certificate signing requests.
 */
import {
  type BootstrapTokenOptions,
  bootstrapSecretOf,
  serversGroup,
} from '../../api/kinds/access/bootstrap-secret.ts';
import { caFromClusterInfo, clusterInfo, publicNamespace } from '../../api/kinds/access/cluster-info.ts';
import { ConfigMap, Secret } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { createBootstrapToken, joinTokenOf } from '../../api/meta/certificates/join-token.ts';
import type { Client } from '../client.ts';

export interface JoinTokenOptions extends Omit<BootstrapTokenOptions, 'groups'> {
  /** Whether machines that join with the token also become control plane servers. */
  isForServers?: boolean;
  /** The cluster's PEM-encoded CA certificate. Defaults to the CA that the cluster publishes. */
  authority?: string;
}

/**
 * Creates a join token and returns it as `<id>.<secret>.<hash>`. Keep the token secret. Throws ApiError
 * NotFound if the cluster's CA is unknown.
 */
export async function createJoinToken(
  client: Pick<Client, 'create' | 'get'>,
  { isForServers = false, authority, ...terms }: JoinTokenOptions = {},
): Promise<string> {
  const known = authority ?? (await publishedCa(client));
  const token = createBootstrapToken();
  const groups = isForServers ? [serversGroup] : [];
  await client.create(Secret, bootstrapSecretOf(token, { ...terms, groups }));
  return joinTokenOf(token, known);
}

async function publishedCa(client: Pick<Client, 'get'>): Promise<string> {
  try {
    const { data } = await client.get(ConfigMap, { namespace: publicNamespace, name: clusterInfo });
    return caFromClusterInfo(data);
  } catch (error) {
    if (error instanceof ApiError && !hasReason(error, 'NotFound')) throw error;
    throw new ApiError(
      'NotFound',
      `the cluster does not publish its CA certificate (ConfigMap ${publicNamespace}/${clusterInfo}): start the API server with --advertise-address`,
      {},
      error,
    );
  }
}
