/**
 * An admission policy can copy its parameter objects into messages and into other objects. As in Kubernetes, the
 * authors of a policy and of its binding must therefore be allowed to read them.
 */
import { sameJson } from '../../../lib/json.ts';
import type { PolicyBinding } from '../../kinds/admission/binding-fields.ts';
import type { AdmissionPolicy, PolicySpec } from '../../kinds/admission/policy-fields.ts';
import { forbidden } from '../../kinds/causes.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { apiGroupOf, names } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { invalidError } from '../schema/field-errors.ts';

/** Throws ApiError Invalid. */
export function admitParamKind(call: Call, object: AnyObject, old?: AnyObject): void {
  const { user, backend, served } = call;
  const { paramKind } = (object as AdmissionPolicy).spec;
  if (!paramKind || sameJson(paramKind, old?.spec?.['paramKind'])) return;
  if (authorize({ user, verb: 'get', ...resourceOf(call, paramKind) }, backend.grants).allowed) return;
  const rule = `user ${JSON.stringify(user.name)} must have "get" permission on all objects of the referenced paramKind (kind=${paramKind.kind}, apiVersion=${paramKind.apiVersion})`;
  throw invalidError(served.kind, object.metadata.name, [forbidden('spec.paramKind', rule)]);
}

/** Throws ApiError Invalid. */
export function admitParamRef(call: Call, object: AnyObject, old?: AnyObject): void {
  const { user, backend, served } = call;
  const { policyName, paramRef } = (object as PolicyBinding).spec;
  if (!paramRef || (policyName === old?.spec?.['policyName'] && sameJson(paramRef, old.spec['paramRef'])))
    return;
  const isMutating = served.kind.kind === names.MutatingAdmissionPolicyBinding.kind;
  const policies = backend.cache.kind(
    isMutating ? names.MutatingAdmissionPolicy : names.ValidatingAdmissionPolicy,
  );
  const paramKind = policies.get(policyName)?.parse<AdmissionPolicy>().spec.paramKind;
  const { name, namespace } = paramRef;
  if (namespace && paramKind && servedKind(call, paramKind)?.namespaced === false)
    call.warnings.push(`spec.paramRef.namespace: has no effect, because ${paramKind.kind} is cluster-scoped`);
  const verb = name === undefined ? 'list' : 'get';
  const scope = { ...(name && { name }), ...(namespace && { namespace }) };
  if (authorize({ user, verb, ...resourceOf(call, paramKind), ...scope }, backend.grants).allowed) return;
  const advice = paramKind
    ? ''
    : `; create the policy ${JSON.stringify(policyName)} with its paramKind first`;
  const rule = `user ${JSON.stringify(user.name)} does not have "${verb}" permission on the object referenced by paramRef${advice}`;
  throw invalidError(served.kind, object.metadata.name, [forbidden('spec.paramRef', rule)]);
}

/** A kind that is not known yet could turn out to be any resource. */
function resourceOf(call: Call, paramKind: PolicySpec['paramKind']): { group: string; resource: string } {
  if (!paramKind) return { group: '*', resource: '*' };
  return { group: apiGroupOf(paramKind.apiVersion), resource: servedKind(call, paramKind)?.plural ?? '*' };
}

function servedKind(
  { backend }: Call,
  { apiVersion, kind }: NonNullable<PolicySpec['paramKind']>,
): AnyKind | undefined {
  return backend.kinds.byKind(apiGroupOf(apiVersion), apiVersion.split('/').at(-1)!, kind)?.kind;
}
