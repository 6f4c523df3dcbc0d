/**
 * Server-side apply, which tracks field ownership in `metadata.managedFields`. `gantry apply` uses it when
 * the user asks for it. It is also used for objects that are too large for the last-applied annotation of
 * client-side apply.
 */
import type { Resource } from '../../api/kinds/resources.ts';
import type { AnyObject, KubeObject, ManagedFieldsEntry } from '../../api/meta/object-meta.ts';
import type { Client, Write } from '../../client/client.ts';
import { isJsonObject, sameJson } from '../../lib/json.ts';
import { sumBy } from '../../lib/sum.ts';
import type { Json } from './canonical-json.ts';
import type { DesiredObject } from './manifest-objects.ts';
import { workflowSpecOf } from './template-names.ts';
import { lastAppliedAnnotation, lastAppliedOf, merged } from './three-way-merge.ts';

/**
 * The field manager names that `gantry apply` uses. kubectl uses the same names, so the API server treats
 * both tools as one field manager.
 */
export const serverSideManager = 'kubectl';
export const clientSideManager = 'kubectl-client-side-apply';
/** The maximum total size of an object's annotations. */
const maxAnnotationBytes = 256 * 1024;

export interface ServerSide {
  fieldManager: string;
  /**
   * Whether to take ownership of conflicting fields from other managers, as client-side apply always does.
   */
  force: boolean;
}

/**
 * The options that `gantry apply` uses when it switches to server-side apply automatically. As with
 * --force-conflicts, fields that another manager owns are overwritten. This matches the behavior of
 * client-side apply.
 */
export const serverSideFallback: ServerSide = { fieldManager: serverSideManager, force: true };

/**
 * Returns whether the object requires server-side apply. It does if its annotations would exceed the size
 * limit, if server-side apply already manages it, or if an update has a null among a workflow's arguments, which
 * a merge patch would delete. `modified` is the desired object, including the last-applied annotation.
 */
export function needsServer(modified: AnyObject, live: AnyObject | undefined): boolean {
  if (live && hasNullMember(workflowSpecOf(modified)?.arguments)) return true;
  const { annotations = {} } = modified.metadata;
  // The values have not been validated yet, and YAML reads an empty one as null.
  const bytes = sumBy(Object.entries(annotations).flat(), (text) => Buffer.byteLength(String(text)));
  const remembers = live !== undefined && live.metadata.annotations?.[lastAppliedAnnotation] === undefined;
  return bytes > maxAnnotationBytes || (remembers && live.metadata.managedFields?.some(isOurs) === true);
}

function hasNullMember(value: unknown): boolean {
  return (
    isJsonObject(value) && Object.values(value).some((member) => member === null || hasNullMember(member))
  );
}

function isOurs({ manager, operation }: ManagedFieldsEntry): boolean {
  return operation === 'Apply' && manager === serverSideManager;
}

export function applyWrite(
  { resource, object }: DesiredObject,
  how: ServerSide,
): Extract<Write, { verb: 'patch' }> {
  return { verb: 'patch', resource, key: object.metadata, patch: { type: 'apply', body: object, ...how } };
}

/**
 * Transfers the fields that client-side apply owns to the field manager of server-side apply. Without this
 * transfer, removing such a field from the manifest would not remove it from the object. Throws ApiError
 * Conflict if the object changed concurrently.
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
  const manifest = lastAppliedOf(live);
  // A Secret holds the keys of `stringData` in `data`.
  const stored = manifest && {
    ...manifest,
    data: { ...(manifest['stringData'] as Json), ...(manifest['data'] as Json) },
  };
  const fieldsV1 = ours.reduce<Json>(
    (all, { operation, fieldsV1: fields = {} }) =>
      merged(all, stored && operation === 'Update' ? fieldsIn(stored, fields) : fields),
    {},
  );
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

/**
 * Returns those of the managed fields that a manifest sets. The writer of an object also owns what the API server has
 * added, such as a claim's storage class, and its next server-side apply would try to remove that.
 */
function fieldsIn(manifest: unknown, fields: Json): Json {
  const items = Array.isArray(manifest) ? manifest : [];
  const memberAt = (key: string): unknown => {
    if (key === '.') return manifest;
    if (key.startsWith('f:')) return isJsonObject(manifest) ? manifest[key.slice(2)] : undefined;
    const identity: unknown = JSON.parse(key.slice(2));
    if (key.startsWith('i:')) return items[identity as number];
    if (key.startsWith('v:')) return items.find((item) => sameJson(item, identity));
    // A manifest can leave out a key that has a default, such as a port's protocol.
    return items.find((item) =>
      Object.entries(identity as Json).every(([name, value]) => sameJson(item?.[name] ?? value, value)),
    );
  };
  return Object.fromEntries(
    Object.entries(fields).flatMap(([key, below]) => {
      const member = memberAt(key);
      return member === undefined ? [] : [[key, fieldsIn(member, below as Json)]];
    }),
  );
}
