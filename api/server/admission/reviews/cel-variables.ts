/**
 * Returns the variables that the CEL expressions of admission webhooks and policies can use for a request.
 */
import { Authorizer } from '../../../kinds/custom/cel-authorizer.ts';
import { celValue } from '../../../kinds/custom/cel-values.ts';
import { names } from '../../../kinds/names.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import { authorize } from '../../access/authorize.ts';
import { normalCopy } from '../../protobuf/normal-form.ts';
import { serviceAccountUser } from '../../user.ts';
import { namespaceLabels, policyParentOf } from '../previews.ts';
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

/** Returns the further variables of a policy's expressions, for one parameter object. */
export function policyVariablesOf({ namespace = '', call }: Subject, params: AnyObject | null): CelVariables {
  const own = call.backend.cache.kind(names.Namespace).get(namespace)?.parse() ?? null;
  const parent = policyParentOf(call, namespace);
  // An expression can choose its rules by a label of the parent that the preview does not get.
  const labels = parent && { ...namespaceLabels(call, parent), ...own?.metadata.labels };
  const shown = own && labels ? { ...own, metadata: { ...own.metadata, labels } } : own;
  return {
    namespaceObject: celValue({}, shown && normalCopy(shown)),
    params: celValue({}, params && normalCopy(params)),
  };
}
