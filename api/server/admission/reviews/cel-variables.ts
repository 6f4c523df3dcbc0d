/**
 * Returns the variables that the CEL expressions of admission webhooks and policies can use for a request.
 */
import { Authorizer } from '../../../kinds/custom/cel-authorizer.ts';
import { celValue } from '../../../kinds/custom/cel-values.ts';
import { authorize } from '../../access/authorize.ts';
import { serviceAccountUser } from '../../user.ts';
import type { AdmissionRequest } from './admission-request.ts';
import type { CelVariables } from './evaluation.ts';
import type { Subject } from './subject.ts';

export function variablesOf({ call }: Subject, request: AdmissionRequest): CelVariables {
  const { backend, path } = call;
  const { object, oldObject, ...rest } = request;
  const { group, resource, subresource, namespace, name } = path;
  const requested = JSON.parse(JSON.stringify({ group, resource, subresource, namespace, name }));
  return {
    object: celValue({}, object),
    oldObject: celValue({}, oldObject),
    request: celValue({}, rest),
    authorizer: new Authorizer(({ path: asked, serviceAccount, ...right }) => {
      const user = serviceAccount
        ? serviceAccountUser(serviceAccount.namespace, serviceAccount.name)
        : call.user;
      const decision = authorize(
        asked === undefined ? { ...right, user } : { user, verb: right.verb, path: asked },
        backend.grants,
      );
      return { reason: '', ...decision };
    }, requested),
  };
}
