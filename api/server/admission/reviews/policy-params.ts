/**
 * Resolves the parameter objects of an admission policy binding. The policy is evaluated once for each
 * parameter object. The policy's expressions access that object through the `params` variable.
 */
import type { ParamRef } from '../../../kinds/admission/binding-fields.ts';
import type { PolicySpec } from '../../../kinds/admission/policy-fields.ts';
import { matchesLabels, requirementsOf } from '../../../meta/label-selector.ts';
import type { AnyObject } from '../../../meta/object-meta.ts';
import type { CachedObject } from '../../objects/cached-object.ts';
import { policyParentOf } from '../previews.ts';
import type { Subject } from './subject.ts';

type Params = readonly (AnyObject | null)[];

interface Misconfiguration {
  problem: string;
  /** Whether the policy is at fault, and not its binding. */
  isOfPolicy?: true;
}

/**
 * Returns the parameter objects of a policy's binding. Returns the problem if required
 * parameters cannot be found. For a policy without parameters, returns `[null]`, so that the policy is
 * evaluated once.
 */
export async function paramsOf(
  paramKind: PolicySpec['paramKind'],
  ref: ParamRef | undefined,
  { call, namespace: own }: Subject,
): Promise<Params | Misconfiguration> {
  const { backend } = call;
  if (!paramKind) return [null];
  const [version = '', group = ''] = paramKind.apiVersion.split('/').reverse();
  const served = backend.kinds.byKind(group, version, paramKind.kind);
  if (!served)
    return {
      problem: `failed to configure policy: failed to find resource referenced by paramKind: '${group}/${version}, Kind=${paramKind.kind}'`,
      isOfPolicy: true,
    };
  if (!ref) return [null];
  const { kind } = served;
  // A branch must not choose the parameters of the policies that restrict its preview.
  const requested = own && (policyParentOf(call, own) ?? own);
  const { name, selector, namespace = requested, parameterNotFoundAction } = ref;
  if (kind.namespaced && namespace === undefined)
    return {
      problem:
        'failed to configure binding: cannot use namespaced paramRef in policy binding that matches cluster-scoped resources',
    };
  const objects = backend.cache.kind(kind);
  const found: CachedObject[] = [];
  if (name !== undefined) {
    const object = objects.get(kind.namespaced ? `${namespace}/${name}` : name);
    if (object) found.push(object);
  } else {
    const requirements = requirementsOf(selector ?? {});
    for (const object of objects.list(kind.namespaced ? { namespace } : {}))
      if (matchesLabels(requirements, object.labels(kind))) found.push(object);
  }
  if (found.length === 0 && parameterNotFoundAction === 'Deny')
    return {
      problem:
        'failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction',
    };
  return (await backend.converter.readAll(kind, found)).map((object) => object.parse());
}
