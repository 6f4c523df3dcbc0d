/** Applies the restrictions of a namespace to its previews, and closes the ways around their isolation. */
import { sameJson } from '../../../lib/json.ts';
import {
  inheritedPoliciesLabel,
  isolatedFromLabel,
  previewValues,
} from '../../kinds/applications/preview-isolation.ts';
import { names } from '../../kinds/names.ts';
import type { Application } from '../../kinds/resources.ts';
import { type LabelSelector, type Labels, matchesLabels, requirementsOf } from '../../meta/label-selector.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isTenant } from '../access/tenants.ts';
import type { Call } from '../call.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import { parseServiceAccountName } from '../user.ts';

const ownLabels = ({ metadata }: AnyObject): Labels => metadata.labels ?? {};

export function namespaceLabels({ backend }: Call, namespace: string): Labels {
  return backend.cache.kind(names.Namespace).get(namespace)?.fact(ownLabels) ?? {};
}

/** Returns the parent of a preview that inherits its admission policies. */
export function policyParentOf(call: Call, namespace: string): string | undefined {
  return namespaceLabels(call, namespace)[inheritedPoliciesLabel];
}

/** Returns whether a policy or webhook with this selector applies in the namespace, or else in its parent. */
export function selectsNamespace(call: Call, selector: LabelSelector, namespace: string): boolean {
  const requirements = requirementsOf(selector);
  const parent = policyParentOf(call, namespace);
  return [namespace, ...(parent ? [parent] : [])].some((each) =>
    matchesLabels(requirements, namespaceLabels(call, each)),
  );
}

/** The ingress proxies and the API server connect to a Service's endpoints from outside the preview. */
export function admitPreviewEndpoints(call: Call, { metadata }: AnyObject): void {
  const parent = namespaceLabels(call, metadata.namespace ?? '')[isolatedFromLabel];
  if (parent !== undefined && isTenant(call.user, call.backend.grants))
    throw forbiddenWrite(call.served.kind, metadata.name, {
      why: `an isolated preview cannot choose the addresses of a Service, because they could be those of namespace "${parent}"; use a selector or an ExternalName Service`,
    });
}

/** The deployer runs the program of its node. One from an earlier version copies `spec.values` into every preview. */
export function withholdParentValues(call: Call, { metadata, spec }: AnyObject): void {
  const { namespace = '', name } = metadata;
  const parent = policyParentOf(call, namespace);
  if (parent === undefined || parseServiceAccountName(call.user.name)?.namespace !== parent) return;
  const source = call.backend.cache.kind(names.Application).get(`${parent}/${name}`)?.parse<Application>();
  if (!spec?.['values'] || !source?.spec.previews || !sameJson(spec['values'], source.spec.values)) return;
  const values = previewValues(source.spec);
  if (values) spec['values'] = values;
  else delete spec['values'];
}
