/**
 * Cluster discovery for a joining machine. The machine fetches the cluster's CA without sending credentials,
 * and verifies it against the hash in the join token. All later requests use verified TLS connections.
 */

import { isIPv6 } from 'node:net';
import { caFromClusterInfo, clusterInfo, publicNamespace } from '../../api/kinds/access/cluster-info.ts';
import { defaultServerPort } from '../../api/kinds/control-plane/control-plane.ts';
import { defaultNamespace } from '../../api/kinds/names.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { certificatesPinnedBy, type JoinToken } from '../../api/meta/certificates/join-token.ts';
import { withClient } from '../http-client.ts';
import type { ClusterConfig } from './cluster-config.ts';

/**
 * Converts an address (`10.0.0.10`, `api.example.com:7443`, `fd00::1` or a full URL) to an https URL with a
 * port. Throws ApiError BadRequest if the address is invalid.
 */
export function serverUrlOf(text: string): string {
  const url = text.includes('://') ? text : `https://${isIPv6(text) ? `[${text}]` : text}`;
  const { protocol, hostname, port, pathname } = URL.canParse(url) ? new URL(url) : ({} as Partial<URL>);
  if (protocol !== 'https:' || !hostname)
    throw new ApiError(
      'BadRequest',
      `${JSON.stringify(text)} is not a valid server address: expected HOST, HOST:PORT or an https URL`,
    );
  const path = pathname === '/' ? '' : (pathname ?? '');
  // An address without a port, such as `api.example.com`, gets the API server's default port, 6443. A full
  // URL without a port gets 443. The URL parser reports an explicit `:443` as no port, so look for that in
  // the unparsed address.
  const given = port || (text.includes('://') || text.endsWith(':443') ? '443' : String(defaultServerPort));
  return `https://${hostname}:${given}${path}`;
}

/**
 * Returns a cluster configuration that authenticates with the join token. Throws ApiError Forbidden if the
 * server's CA does not match the token, ServiceUnavailable if the server is unreachable, and Unauthorized if
 * the token is no longer valid.
 */
export async function discoverCluster(server: string, token: JoinToken): Promise<ClusterConfig> {
  const place = { server: serverUrlOf(server), namespace: defaultNamespace };
  const claimed = await fetchClusterCa({ ...place, insecureSkipTlsVerify: true });
  const ca = certificatesPinnedBy(token, claimed);
  if (ca === undefined)
    throw new ApiError(
      'Forbidden',
      `${place.server} does not belong to the cluster that issued the join token: its CA does not match the hash in the token`,
    );
  // Fetch the CA bundle again over a verified connection: a man in the middle could have appended a CA to the
  // first response.
  return { ...place, ca: await fetchClusterCa({ ...place, ca }), token: `${token.id}.${token.secret}` };
}

/** Returns the PEM-encoded CA certificates that the server publishes. */
export async function fetchClusterCa(config: ClusterConfig): Promise<string> {
  try {
    const key = { namespace: publicNamespace, name: clusterInfo };
    return caFromClusterInfo((await withClient(config, (client) => client.get(ConfigMap, key))).data);
  } catch (error) {
    if (error instanceof ApiError && !hasReason(error, 'NotFound', 'Unauthorized', 'Forbidden')) throw error;
    throw new ApiError(
      'NotFound',
      `${config.server} does not publish its CA certificate (ConfigMap ${publicNamespace}/${clusterInfo}): check that it is a Gantry API server that was started with --advertise-address`,
      {},
      error,
    );
  }
}
