/**
 * The preview controller. For each branch that an application lists in `status.previews`, it keeps a namespace with the
 * restricting labels, quotas, limits and network policies of the application's own. Its key is the name of that parent namespace.
 *
 * Invariant: users get their roles in a preview only after its policies exist.
 */
import {
  inheritedRolesLabel,
  maxPreviewsLabel,
  previewOfLabel,
} from '../../../api/kinds/applications/application-names.ts';
import { conditionTypes } from '../../../api/kinds/applications/application-state.ts';
import { unisolatedWarning } from '../../../api/kinds/applications/preview-isolation.ts';
import {
  Application,
  LimitRange,
  Namespace,
  NetworkPolicy,
  type Resource,
  ResourceQuota,
} from '../../../api/kinds/resources.ts';
import { undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { AnyObject, KubeObject } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  type ReconcileContext,
} from '../../../client/controller.ts';
import { createIfMissing } from '../../../client/create-if-missing.ts';
import { byLabel } from '../../../client/object-cache.ts';
import { sameJson } from '../../../lib/json.ts';
import { someNames } from '../../../lib/name-list.ts';
import { reportProblem } from '../report-problem.ts';
import { copiedLabel, copiesOf, previewMetadata, type WantedPreview } from './decide.ts';
import { planPreviews } from './plan.ts';

const policyKinds = [
  LimitRange,
  ResourceQuota,
  NetworkPolicy,
] as Resource<KubeObject>[] as Resource<AnyObject>[];

/** Returns the parent namespace that a change in `namespace` concerns, if any. */
function parentsFor(namespace: string | undefined, { cache }: Caches): string[] {
  const labels = cache(Namespace).get(namespace ?? '')?.metadata.labels ?? {};
  const parent = labels[previewOfLabel];
  return parent ? [parent] : labels[maxPreviewsLabel] ? [namespace ?? ''] : [];
}

export function previewController(): ControllerDefinition {
  const builder = controller(Namespace)
    .index(Namespace, previewOfLabel, byLabel(previewOfLabel))
    .watches(Namespace, ({ metadata }) =>
      metadata.labels?.[previewOfLabel] ? [metadata.labels[previewOfLabel]] : [],
    )
    .watches(Application, ({ metadata, spec }) => (spec.previews ? [metadata.namespace ?? ''] : []))
    .options({ name: 'preview' });
  for (const kind of policyKinds)
    builder.watches(
      kind,
      ({ metadata }, caches) => parentsFor(metadata.namespace, caches),
      (change) => change.type !== 'updated' || !sameJson(change.old.spec, change.object.spec),
    );
  return builder.reconcileKey(reconcilePreviews);
}

async function reconcilePreviews(name: string, context: ReconcileContext): Promise<void> {
  const { cache, client } = context;
  const isUnused = ({ spec, status }: Application): boolean =>
    !spec.previews &&
    !status.conditions?.some(
      ({ type }) => type === conditionTypes.previews || type === conditionTypes.isolation,
    );
  if (cache(Namespace).by(previewOfLabel, name).length === 0 && cache(Application).list(name).every(isUnused))
    return;
  const parent = cache(Namespace).get(name);
  let plan = await planPreviews(
    parent,
    cache(Application).list(name),
    cache(Namespace).by(previewOfLabel, name),
  );
  // A stale cache must neither delete a preview nor let the namespace exceed its limit.
  if (plan.unwanted.length > 0 || plan.wanted.length !== plan.existing.size)
    plan = await planPreviews(
      parent,
      (await client.list(Application, { namespace: name })).items,
      (await client.list(Namespace, { labelSelector: `${previewOfLabel}=${name}` })).items,
    );
  for (const { metadata } of plan.unwanted)
    if (metadata.deletionTimestamp === undefined)
      await client
        .delete(Namespace, metadata, { preconditions: { uid: metadata.uid } })
        .catch(undefinedIfNotFound);
  for (const [application, branches] of plan.refused) {
    const message = `no preview for ${someNames(branches)}, because the namespace allows ${plan.limit}; an administrator can run: gantry label namespace ${name} ${maxPreviewsLabel}=NUMBER --overwrite`;
    const problem = branches.length > 0 ? { reason: 'TooManyPreviews', message } : undefined;
    await reportProblem(context, application, { type: conditionTypes.previews, problem });
    const warning = unisolatedWarning(application.spec);
    await reportProblem(context, application, {
      type: conditionTypes.isolation,
      problem: warning === undefined ? undefined : { reason: 'NotChosen', message: warning },
    });
  }
  if (!parent || parent.metadata.deletionTimestamp !== undefined) return;
  for (const preview of plan.wanted) {
    const existing = plan.existing.get(preview.namespace);
    await ensurePreview(preview, { parent, existing }, context);
  }
}

async function ensurePreview(
  preview: WantedPreview,
  { parent, existing }: { parent: Namespace; existing: Namespace | undefined },
  context: ReconcileContext,
): Promise<void> {
  const { client } = context;
  const metadata = previewMetadata(parent, preview);
  const namespace = existing ?? (await client.create(Namespace, { metadata }));
  if (namespace.metadata.deletionTimestamp !== undefined) return;
  for (const kind of policyKinds) await copyPolicies(kind, preview, context);
  const labels = { ...metadata.labels, [inheritedRolesLabel]: parent.metadata.name };
  const annotations = { ...namespace.metadata.annotations, ...metadata.annotations };
  if (!sameJson([labels, annotations], [namespace.metadata.labels, namespace.metadata.annotations ?? {}]))
    await client.update(Namespace, {
      ...namespace,
      metadata: { ...namespace.metadata, labels, annotations },
    });
}

async function copyPolicies(
  kind: Resource<AnyObject>,
  preview: WantedPreview,
  { cache, client }: ReconcileContext,
): Promise<void> {
  const wanted = copiesOf(cache(kind).list(preview.application.metadata.namespace), preview);
  const present = new Map(
    cache(kind)
      .list(preview.namespace)
      .map((each) => [each.metadata.name, each]),
  );
  for (const copy of wanted) {
    const live = present.get(copy.metadata.name);
    present.delete(copy.metadata.name);
    if (!live) await createIfMissing(client, kind, copy);
    else if (live.metadata.labels?.[copiedLabel] && !sameJson(live.spec, copy.spec))
      await client.update(kind, { ...live, spec: copy.spec } as AnyObject);
  }
  for (const { metadata } of present.values())
    if (metadata.labels?.[copiedLabel]) await client.delete(kind, metadata).catch(undefinedIf('NotFound'));
}
