/**
 * What separates a preview from its parent namespace: the labels on which the API server, the controllers and the node
 * agents act, and the values that a preview gets. Pure functions that load no schema.
 */
import { someNames } from '../../../lib/name-list.ts';
import type { Application } from './application-shapes.ts';

/** Label on Namespace, set by the preview controller. The namespace to whose tasks this preview cannot connect. */
export const isolatedFromLabel = 'gantry.dev/isolated-from';

/**
 * Label on Namespace, set by the preview controller. The namespace whose admission policies, webhooks and image
 * policies also apply in this preview.
 */
export const inheritedPoliciesLabel = 'gantry.dev/policies-from';

/**
 * Annotation on Namespace, set by administrators. The keys of the labels that its previews get besides the restricting
 * ones, separated by commas.
 */
export const previewLabelsAnnotation = 'gantry.dev/preview-labels';

/**
 * Label on EndpointSlice, set by the preview network controller. The preview namespace that cannot connect to the
 * slice's addresses, or only to their ports if it lists any. Counts only in `kube-system`.
 */
export const closedToLabel = 'gantry.dev/closed-to';

/** Annotation on Namespace, set by the preview controller. The namespace and name of the preview's application. */
export const previewSourceAnnotation = 'gantry.dev/preview-of-application';

type Spec = Application['spec'];

export function previewValues({ previews, values }: Spec): Spec['values'] {
  return previews?.values ?? (previews?.isolated ? undefined : values);
}

/** Names the values of the application that its previews lack. Returns undefined if there are none. */
export function withheldValuesWarning(spec: Spec): string | undefined {
  const given = previewValues(spec) ?? {};
  const withheld = Object.keys(spec.values ?? {}).filter((name) => !Object.hasOwn(given, name));
  if (!spec.previews || withheld.length === 0) return undefined;
  const names = someNames(
    withheld.map((name) => name.slice(0, 63)),
    20,
  );
  return `previews do not get these entries of spec.values: ${names}; give them their own in spec.previews.values, or with 'gantry app create --preview-set NAME=VALUE'`;
}

/** Only an application whose previews are older than `spec.previews.isolated` lacks that field. */
export function unisolatedWarning({ previews }: Spec): string | undefined {
  if (!previews || previews.isolated !== undefined) return undefined;
  const values = previews.values ? '' : ', and get spec.values';
  return `previews can connect to this namespace's tasks${values}; set spec.previews.isolated to true to prevent that, or to false to accept it`;
}
