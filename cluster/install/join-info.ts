/**
 * Prepares the two things that a new machine needs from a server in order to join the cluster: the cluster
 * name and a join token.
 */
import {
  bootstrapSecretType,
  isTokenExpired,
  serversGroup,
  storedToken,
} from '../../api/kinds/access/bootstrap-secret.ts';
import { clusterInfo, publicNamespace } from '../../api/kinds/access/cluster-info.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import { ConfigMap, Secret } from '../../api/kinds/resources.ts';
import { joinTokenOf } from '../../api/meta/certificates/join-token.ts';
import { createJoinToken } from '../../client/access/join-tokens.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';

const description = "of 'gantry server'";
const lifeMs = 24 * 3_600_000;
/** An existing join token is reused only if it remains valid for at least this long. */
const minRemainingMs = lifeMs / 2;

/**
 * Publishes the cluster name in the cluster-info ConfigMap. All machines use it as the suffix of in-cluster
 * DNS names.
 */
export async function publishClusterName(client: Client, cluster: string): Promise<void> {
  const metadata = { name: clusterInfo, namespace: publicNamespace };
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { cluster } };
  const patch = { type: 'apply', body, fieldManager: 'gantry-server', force: true } as const;
  await client.patch(ConfigMap, metadata, patch);
}

/**
 * Returns a join token. Reuses the token from a previous `gantry server` run if that token remains valid for
 * long enough, and otherwise creates a new token. `authority` is the CA certificate in PEM format.
 */
export async function joinTokenFor(client: Client, authority: string, clock: Clock): Promise<string> {
  const query = { namespace: systemNamespace, fieldSelector: `type=${bootstrapSecretType}` };
  const { items } = await client.list(Secret, query);
  const known = items
    .flatMap((secret) => storedToken(secret) ?? [])
    .find(
      (token) =>
        token.description === description &&
        !token.groups.includes(serversGroup) &&
        !isTokenExpired(token, clock.now() + minRemainingMs),
    );
  if (known) return joinTokenOf(known, authority);
  return createJoinToken(client, { authority, description, expiresMs: clock.now() + lifeMs });
}
