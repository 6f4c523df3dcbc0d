/** The token cleaner deletes expired bootstrap tokens. Secrets outside kube-system are not tokens of this cluster. */
import { bootstrapSecretType, storedToken } from '../../../api/kinds/access/bootstrap-secret.ts';
import { systemNamespace } from '../../../api/kinds/names.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { controller } from '../../../client/controller.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';

export const tokenCleaner = controller(Secret)
  .options({ name: 'token-cleaner' })
  .when(({ object }) => object.type === bootstrapSecretType && object.metadata.namespace === systemNamespace)
  .reconcile(async (secret, { client, clock }) => {
    const { expiresMs } = storedToken(secret) ?? {};
    if (expiresMs === undefined) return undefined;
    const leftMs = expiresMs - clock.now();
    if (leftMs > 0) return { requeueAfterMs: leftMs };
    const { namespace, name, uid, resourceVersion } = secret.metadata;
    return ignoringChanges(() =>
      client.delete(Secret, { namespace, name }, { preconditions: { uid, resourceVersion } }),
    );
  });
