/**
 * The first contact of a machine with the cluster that it is to join. The server is asked who its authority is, and shown
 * nothing; the join token says whether that is true. Everything after it goes over verified connections.
 */

import { isIPv6 } from 'node:net';
import { authorityIn, clusterInfo, publicNamespace } from '../../api/kinds/access/cluster-info.ts';
import { defaultNamespace } from '../../api/kinds/names.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { type JoinToken, vouchedFor } from '../../api/meta/certificates/join-token.ts';
import { connect } from '../http-client.ts';
import type { ClusterConfig } from './cluster-config.ts';

const usualPort = 6443;

/** `10.0.0.10`, `api.example.com:7443`, `fd00::1`, or a whole URL. Throws ApiError BadRequest. */
export function serverUrlOf(text: string): string {
  const url = text.includes('://') ? text : `https://${isIPv6(text) ? `[${text}]` : text}`;
  const { protocol, hostname, port, pathname } = URL.canParse(url) ? new URL(url) : ({} as Partial<URL>);
  if (protocol !== 'https:' || !hostname)
    throw new ApiError(
      'BadRequest',
      `${JSON.stringify(text)} is no address of a server: want HOST, HOST:PORT or an https URL`,
    );
  const path = pathname === '/' ? '' : (pathname ?? '');
  // A URL says nothing of 443, for which it then stands.
  const given = port || (text.includes('://') || text.endsWith(':443') ? '443' : String(usualPort));
  return `https://${hostname}:${given}${path}`;
}

/**
 * How to reach the cluster as who has the token. Throws ApiError: Forbidden when the server is of another cluster than the
 * token, ServiceUnavailable when it cannot be reached, Unauthorized when the cluster takes the token no more.
 */
export async function firstContact(server: string, token: JoinToken): Promise<ClusterConfig> {
  const place = { server: serverUrlOf(server), namespace: defaultNamespace };
  const claimed = await authorityAt({ ...place, insecureSkipTlsVerify: true });
  const ca = vouchedFor(token, claimed);
  if (ca === undefined)
    throw new ApiError(
      'Forbidden',
      `${place.server} is not of the cluster that the join token is for: its authority has another key`,
    );
  // Whoever stood between could have added an authority to the true one.
  return { ...place, ca: await authorityAt({ ...place, ca }), token: `${token.id}.${token.secret}` };
}

/** PEM of the CAs that the server publishes. */
export async function authorityAt(config: ClusterConfig): Promise<string> {
  const client = connect(config);
  try {
    const key = { namespace: publicNamespace, name: clusterInfo };
    return authorityIn((await client.get(ConfigMap, key)).data);
  } catch (error) {
    if (error instanceof ApiError && !hasReason(error, 'NotFound', 'Unauthorized', 'Forbidden')) throw error;
    throw new ApiError(
      'NotFound',
      `${config.server} does not tell who its authority is (ConfigMap ${publicNamespace}/${clusterInfo}): it must be a Gantry API server with --advertise-address`,
      {},
      error,
    );
  } finally {
    client.close();
  }
}
