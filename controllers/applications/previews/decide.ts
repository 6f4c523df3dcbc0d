/** Decides which preview namespaces one namespace needs, and what they copy from it. Pure functions. */
import {
  applicationAnnotation,
  inheritedRolesLabel,
  maxPreviewsLabel,
  previewOfLabel,
} from '../../../api/kinds/applications/application-names.ts';
import { applicationKeyOf } from '../../../api/kinds/applications/application-state.ts';
import { previewNamespace } from '../../../api/kinds/applications/preview-names.ts';
import type { Application, Namespace } from '../../../api/kinds/resources.ts';
import { type AnyObject, keyOf, type ObjectMeta } from '../../../api/meta/object-meta.ts';
import { omitFields } from '../../../lib/json.ts';

/** Label on LimitRange, NetworkPolicy and ResourceQuota, set by the preview controller. Marks a copy in a preview. */
export const copiedLabel = 'gantry.dev/copied-from';

export interface WantedPreview {
  application: Application;
  branch: string;
  namespace: string;
}

export interface PreviewPlan {
  wanted: WantedPreview[];
  /** The previews that exceed the limit of the parent namespace. */
  refused: WantedPreview[];
  unwanted: Namespace[];
  limit: number;
}

/** A preview that exists keeps its place, even if an administrator has lowered the limit since. */
export function decidePreviews(
  parent: Namespace | undefined,
  applications: readonly Application[],
  existing: readonly Namespace[],
): PreviewPlan {
  const listed = applications
    .filter(({ metadata, spec }) => spec.previews && metadata.deletionTimestamp === undefined)
    .flatMap((application) =>
      [...new Set(application.status.previews?.map(({ branch }) => branch))].map((branch) => ({
        application,
        branch,
        namespace: previewNamespace(application, branch),
      })),
    );
  const exists = new Set(existing.map(({ metadata }) => metadata.name));
  const missing = listed.filter(({ namespace }) => !exists.has(namespace));
  const limit = Number(parent?.metadata.labels?.[maxPreviewsLabel] ?? 0) || 0;
  // Namespaces that are being deleted count, because their tasks and volumes still exist.
  const refused = missing.slice(Math.max(0, limit - existing.length));
  return {
    wanted: listed.filter((preview) => !refused.includes(preview)),
    refused,
    unwanted: existing.filter(({ metadata }) => !listed.some(({ namespace }) => namespace === metadata.name)),
    limit,
  };
}

const ownLabels = new Set([
  'kubernetes.io/metadata.name',
  maxPreviewsLabel,
  previewOfLabel,
  inheritedRolesLabel,
]);
const ownAnnotations = new Set(['kubectl.kubernetes.io/last-applied-configuration', applicationAnnotation]);

/** A preview has the labels and annotations of its parent, because policies select namespaces by them. */
export function previewMetadata({ metadata }: Namespace, { namespace }: WantedPreview): ObjectMeta {
  const labels = { ...omitFields(metadata.labels ?? {}, ownLabels), [previewOfLabel]: metadata.name };
  return {
    name: namespace,
    labels: { ...labels, 'kubernetes.io/metadata.name': namespace },
    annotations: omitFields(metadata.annotations ?? {}, ownAnnotations),
  } as ObjectMeta;
}

/** Returns a preview's copies of policies. The preview deploys the application's own policies from its branch. */
export function copiesOf(
  policies: readonly AnyObject[],
  { application, namespace }: WantedPreview,
): AnyObject[] {
  return policies
    .filter((policy) => policy.kind !== 'NetworkPolicy' || applicationKeyOf(policy) !== keyOf(application))
    .map(({ apiVersion, kind, metadata, spec }) => ({
      apiVersion,
      kind,
      metadata: { namespace, name: metadata.name, labels: { [copiedLabel]: metadata.namespace ?? '' } },
      spec,
    })) as AnyObject[];
}
