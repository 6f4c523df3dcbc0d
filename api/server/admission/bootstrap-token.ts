/**
 * Bootstrap tokens are certificates to come: the controllers approve what is asked with one. So who writes one must be allowed
 * to approve that, or whoever may write secrets in kube-system could make servers of the cluster.
 */
import { serversGroup, storedToken } from '../../kinds/access/bootstrap-secret.ts';
import { gantrySigners, kubernetesSigners } from '../../kinds/certificates/signers.ts';
import type { Secret } from '../../kinds/resources.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { maySign } from './signing-requests.ts';

/** Throws ApiError Forbidden. Other secrets pass. */
export function admitBootstrapToken(call: Call, object: AnyObject): void {
  const { groups = [] } = storedToken(object as unknown as Secret) ?? {};
  const signers = [
    ...(groups.length > 0 ? [kubernetesSigners.nodeClient] : []),
    ...(groups.includes(serversGroup) ? Object.values(gantrySigners) : []),
  ];
  const lacking = signers.find((signer) => !maySign(call, signer, 'approve'));
  if (lacking === undefined) return;
  throw new ApiError(
    'Forbidden',
    `secrets ${JSON.stringify(object.metadata.name)} is forbidden: user ${JSON.stringify(call.user.name)} may not approve certificates of ${lacking}, which the token opens`,
    { kind: 'secrets', name: object.metadata.name },
  );
}
