/** Decides which preview namespaces one namespace needs, and what they copy from it. Pure functions. */

import {
  applicationAnnotation,
  inheritedRolesLabel,
  maxPreviewsLabel,
  previewOfLabel,
} from '../../../api/kinds/applications/application-names.ts';
import { applicationKeyOf } from '../../../api/kinds/applications/application-state.ts';
import {
  inheritedPoliciesLabel,
  isolatedFromLabel,
  previewLabelsAnnotation,
  previewSourceAnnotation,
} from '../../../api/kinds/applications/preview-isolation.ts';
import { previewNamespace } from '../../../api/kinds/applications/preview-names.ts';
import { hostNetworkLabel, restricts } from '../../../api/kinds/jobs/security-labels.ts';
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

export interface PreviewDecision {
  wanted: WantedPreview[];
  /** The branches that exceed the limit of the parent namespace. */
  refused: string[];
  /** How many namespaces other applications may still get. */
  room: number;
}

/**
 * `existing` has the preview namespaces by name, and `room` says how many may be added. A preview that exists keeps its
 * place, even if an administrator has lowered the limit since.
 */
export function decidePreviews(
  application: Application,
  existing: ReadonlyMap<string, Namespace>,
  room: number,
): PreviewDecision {
  const { metadata, spec, status } = application;
  const decision: PreviewDecision = { wanted: [], refused: [], room };
  if (!spec.previews || metadata.deletionTimestamp !== undefined) return decision;
  const branches = [...new Set(status.previews?.map(({ branch }) => branch))];
  if (room <= 0 && existing.size === 0) return { ...decision, refused: branches };
  for (const branch of branches) {
    const namespace = previewNamespace(application, branch);
    const isNew = !existing.has(namespace);
    if (isNew && decision.room <= 0) decision.refused.push(branch);
    else {
      decision.wanted.push({ application, branch, namespace });
      if (isNew) decision.room--;
    }
  }
  return decision;
}

const ownLabels = new Set([
  'kubernetes.io/metadata.name',
  maxPreviewsLabel,
  previewOfLabel,
  inheritedRolesLabel,
  inheritedPoliciesLabel,
  isolatedFromLabel,
]);
const ownAnnotations = new Set(['kubectl.kubernetes.io/last-applied-configuration', applicationAnnotation]);

/**
 * Returns the metadata of a preview's namespace. A label of the parent can admit a namespace as well as restrict it, so
 * an isolated preview gets only those that are known to restrict, and those that an administrator has listed. Admission
 * policies that select the parent by any other label follow `inheritedPoliciesLabel`.
 */
export function previewMetadata(
  { metadata }: Namespace,
  { namespace, application }: WantedPreview,
): ObjectMeta {
  const isolated = application.spec.previews?.isolated;
  const listed = metadata.annotations?.[previewLabelsAnnotation]?.split(',').map((key) => key.trim());
  const copied = Object.entries(metadata.labels ?? {}).filter(
    ([key, value]) =>
      !ownLabels.has(key) && (restricts(key, value) || (listed ? listed.includes(key) : !isolated)),
  );
  const labels = {
    ...Object.fromEntries(copied),
    [previewOfLabel]: metadata.name,
    ...((isolated !== undefined || listed) && { [inheritedPoliciesLabel]: metadata.name }),
    ...(isolated && { [isolatedFromLabel]: metadata.name }),
    // A node cannot tell a task on its own network from itself.
    ...(isolated && !listed?.includes(hostNetworkLabel) && { [hostNetworkLabel]: 'forbid' }),
  };
  return {
    name: namespace,
    labels: { ...labels, 'kubernetes.io/metadata.name': namespace },
    annotations: {
      ...omitFields(metadata.annotations ?? {}, ownAnnotations),
      [previewSourceAnnotation]: keyOf(application),
    },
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
