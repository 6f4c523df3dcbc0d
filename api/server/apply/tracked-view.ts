/**
 * Selects the fields of an object that a field manager can own. The selection depends on whether the request
 * writes the main resource or a subresource. If the kind has a status subresource, only writes to that
 * subresource can own status fields. Metadata that the server populates is never owned.
 */
import type { AnyKind } from '../../kinds/define-kind.ts';
import type { AnyObject, ObjectMeta } from '../../meta/object-meta.ts';

const serverFields: ReadonlySet<string> = new Set([
  'name',
  'namespace',
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'selfLink',
  'managedFields',
] satisfies (keyof ObjectMeta | 'selfLink')[]);

export type TrackedView = Record<string, unknown>;

type TrackedKind = Pick<AnyKind, 'statusSubresource'> & Partial<Pick<AnyKind, 'strategy'>>;

export function trackedView(
  kind: TrackedKind,
  object: AnyObject,
  subresource: string | undefined,
): TrackedView {
  if (subresource === 'status') {
    const view = object.status === undefined ? {} : { status: object.status };
    if (!kind.strategy?.statusWritesLabels) return view;
    const { labels, annotations } = object.metadata;
    return { metadata: { ...(labels && { labels }), ...(annotations && { annotations }) }, ...view };
  }
  const { apiVersion: _apiVersion, kind: _kind, metadata, status, ...rest } = object;
  const view: TrackedView = { metadata: trackedMetadata(metadata), ...rest };
  if (status !== undefined && !kind.statusSubresource) view['status'] = status;
  if (kind.strategy?.ignoresSpecUpdates) delete view['spec'];
  return view;
}

/**
 * Returns the fields of a server-side apply request that the request's field manager will own. `metadata` is
 * left out if it is empty.
 */
export function appliedView(
  kind: TrackedKind,
  configuration: AnyObject,
  subresource: string | undefined,
): TrackedView {
  const { metadata, ...rest } = trackedView(kind, configuration, subresource);
  return Object.keys(metadata ?? {}).length === 0 ? rest : { metadata, ...rest };
}

/**
 * Returns all fields of the object that a field manager can own. The result includes the status, even if the
 * status can be written only through a subresource.
 */
export function wholeView(object: AnyObject): TrackedView {
  return trackedView({ statusSubresource: false }, object, undefined);
}

function trackedMetadata(metadata: ObjectMeta): Record<string, unknown> {
  const tracked: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(metadata)) {
    if (!serverFields.has(name) && value !== undefined) tracked[name] = value;
  }
  return tracked;
}
