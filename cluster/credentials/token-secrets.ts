/**
 * During a rotation of the CA or the signing key, updates the Secrets of type
 * `kubernetes.io/service-account-token`. Only Secrets that this cluster populated are updated.
 */
import { Secret } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { messageOf } from '../../lib/errors.ts';
import type { RotationContext } from './rotation-progress.ts';

/**
 * Merges `data` into the data of each service account token Secret. If this removes a Secret's token, the API
 * server issues a new token. Returns the `namespace/name` of each patched Secret.
 */
export async function patchTokenSecrets(
  { client, output }: RotationContext,
  data: Readonly<Record<string, string | null>>,
): Promise<string[]> {
  const { items } = await client.list(Secret, { fieldSelector: 'type=kubernetes.io/service-account-token' });
  const changed: string[] = [];
  for (const secret of items.filter(hasOwnToken)) {
    try {
      await client.patch(Secret, secret.metadata, { type: 'merge', body: { data } });
      changed.push(keyOf(secret));
    } catch (error) {
      if (!hasReason(error, 'NotFound', 'Invalid', 'Forbidden', 'BadRequest')) throw error;
      output.err(
        `Warning: failed to update service account token Secret ${keyOf(secret)}, so its credentials will stop working after the rotation; delete the Secret and create it again: ${messageOf(error)}\n`,
      );
    }
  }
  return changed;
}

/**
 * Returns whether the token in this Secret was issued by this cluster, for this Secret. The check is needed
 * because a user may store another cluster's token in a Secret of the same type.
 */
function hasOwnToken({ metadata, data = {} }: Secret): boolean {
  const [, payload = ''] = Buffer.from(data['token'] ?? '', 'base64')
    .toString()
    .split('.');
  try {
    const claims = JSON.parse(Buffer.from(payload, 'base64url').toString());
    return claims['kubernetes.io'].secret.uid === metadata.uid;
  } catch {
    return false;
  }
}
