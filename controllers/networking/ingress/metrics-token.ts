/**
 * The `namespace/name` of the Secret that holds the bearer token for the ingress proxies' metrics. The
 * metrics require a token because they reveal route and Service names from every namespace.
 */

import { randomBytes } from 'node:crypto';
import { proxyMetricsSecret } from '../../../api/kinds/networking/ingress-names.ts';
import { metricsToken } from '../../../api/kinds/networking/proxy-metrics.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { isApiRejection } from '../../toolkit/ignoring-changes.ts';

export const metricsSecretKey = keyOf({ metadata: proxyMetricsSecret });

/**
 * Creates the Secret that holds the token for the ingress proxies' metrics, if that Secret is missing. If the
 * API server rejects the Secret, the proxies still run, but they deny all requests for the metrics that need
 * the token.
 */
export async function ensureMetricsToken({
  cache,
  client,
}: Pick<ReconcileContext, 'cache' | 'client'>): Promise<void> {
  if (cache(Secret).get(metricsSecretKey)) return;
  const data = { token: Buffer.from(randomBytes(32).toString('hex')).toString('base64') };
  await client
    .create(Secret, { metadata: { ...proxyMetricsSecret }, type: 'Opaque', data })
    .catch((error: unknown) => {
      if (!hasReason(error, 'AlreadyExists') && !isApiRejection(error)) throw error;
    });
}

/** Returns the hex SHA-256 digest of the token. HAProxy's configuration contains only this digest. */
export function metricsTokenDigest(secret: Secret | undefined): string | undefined {
  const token = metricsToken(secret);
  return token === '' ? undefined : sha256Hex(token);
}
