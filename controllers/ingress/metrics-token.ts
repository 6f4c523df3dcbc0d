/** The bearer token for the metrics of the proxies that name routes and Services, and so reveal something of every namespace. */
import { createHash, randomBytes } from 'node:crypto';
import { proxyMetricsSecret } from '../../api/kinds/networking/ingress-names.ts';
import { Secret } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { isRefusal } from '../ignoring-changes.ts';

export const metricsSecretKey = keyOf({ metadata: proxyMetricsSecret });

/** Creates the Secret if it is missing. If that is refused, the proxies still run, and refuse all requests for these metrics. */
export async function ensureMetricsToken({
  cache,
  client,
}: Pick<ReconcileContext, 'cache' | 'client'>): Promise<void> {
  if (cache(Secret).get(metricsSecretKey)) return;
  const data = { token: Buffer.from(randomBytes(32).toString('hex')).toString('base64') };
  await client
    .create(Secret, { metadata: { ...proxyMetricsSecret }, type: 'Opaque', data })
    .catch((error: unknown) => {
      if (!hasReason(error, 'AlreadyExists') && !isRefusal(error)) throw error;
    });
}

/** SHA-256 of the token, in hex: the configuration of HAProxy holds no more than that. */
export function metricsTokenDigest(secret: Secret | undefined): string | undefined {
  const token = Buffer.from(secret?.data?.['token'] ?? '', 'base64')
    .toString()
    .trim();
  return token === '' ? undefined : createHash('sha256').update(token).digest('hex');
}
