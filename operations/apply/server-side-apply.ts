/**
 * Applying on the server, which remembers in `metadata.managedFields` who wants what: for whoever asks for it, and for
 * objects that do not fit into the annotation in which client-side apply remembers the same.
 */
import type { Resource } from '../../api/kinds/resources.ts';
import type { AnyObject, KubeObject, ManagedFieldsEntry } from '../../api/meta/object-meta.ts';
import type { Client, Write } from '../../client/client.ts';
import type { Json } from './canonical-json.ts';
import type { WantedObject } from './manifest-objects.ts';
import { lastAppliedAnnotation, merged } from './three-way-merge.ts';

/** kubectl's own, so that both tools are one manager to the server. */
export const serverSideManager = 'kubectl';
export const clientSideManager = 'kubectl-client-side-apply';
/** Of all annotations of an object together. */
const maxAnnotationBytes = 256 * 1024;

export interface ServerSide {
  fieldManager: string;
  /** Take over what others have set otherwise, as client-side apply always does. */
  force: boolean;
}

/** What nobody asked for is done as client-side apply would do it. */
export const unasked: ServerSide = { fieldManager: serverSideManager, force: true };

/** Whether only the server can remember what is applied, or already does. `modified` has the annotation. */
export function needsServer(modified: AnyObject, live: AnyObject | undefined): boolean {
  const { annotations = {} } = modified.metadata;
  const bytes = Object.entries(annotations).reduce(
    (sum, [key, value]) => sum + Buffer.byteLength(key) + Buffer.byteLength(value),
    0,
  );
  const remembers = live !== undefined && live.metadata.annotations?.[lastAppliedAnnotation] === undefined;
  return bytes > maxAnnotationBytes || (remembers && live.metadata.managedFields?.some(isOurs) === true);
}

function isOurs({ manager, operation }: ManagedFieldsEntry): boolean {
  return operation === 'Apply' && manager === serverSideManager;
}

export function applyWrite(
  { resource, object }: WantedObject,
  how: ServerSide,
): Extract<Write, { verb: 'patch' }> {
  return { verb: 'patch', resource, key: object.metadata, patch: { type: 'apply', body: object, ...how } };
}

/**
 * What client-side apply has set becomes the server-side manager's: else the server would keep what the manifest no longer
 * has. Throws ApiError Conflict when somebody else was quicker.
 */
export async function takeOver(
  client: Client,
  resource: Resource<KubeObject>,
  { live, fieldManager }: { live: AnyObject; fieldManager: string },
): Promise<void> {
  const { managedFields = [], resourceVersion, annotations } = live.metadata;
  const old = managedFields.filter(
    (entry) => entry.manager === clientSideManager && entry.operation === 'Update',
  );
  if (old.length === 0) return;
  const isNew = ({ manager, operation }: ManagedFieldsEntry): boolean =>
    manager === fieldManager && operation === 'Apply';
  const ours = [...managedFields.filter(isNew), ...old];
  const fieldsV1 = ours.reduce<Json>((all, entry) => merged(all, entry.fieldsV1 ?? {}), {});
  const entry = { ...ours[0], manager: fieldManager, operation: 'Apply', fieldsV1 };
  const annotation = `/metadata/annotations/${lastAppliedAnnotation.replace('/', '~1')}`;
  const body = [
    {
      op: 'replace',
      path: '/metadata/managedFields',
      value: [...managedFields.filter((one) => !ours.includes(one)), entry],
    },
    { op: 'replace', path: '/metadata/resourceVersion', value: resourceVersion },
    ...(annotations?.[lastAppliedAnnotation] === undefined ? [] : [{ op: 'remove', path: annotation }]),
  ];
  await client.patch(resource, live.metadata, { type: 'json', body });
}
