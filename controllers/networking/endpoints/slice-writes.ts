/**
 * Applies EndpointSlice changes. It is not an error if a slice was created or deleted concurrently. The watch
 * event for that slice triggers another reconcile of the slice's owner.
 */
import { EndpointSlice } from '../../../api/kinds/resources.ts';
import { undefinedIf } from '../../../api/meta/api-error.ts';
import { type KubeObject, ownerReference } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import type { Action } from './decide.ts';

export interface SliceWriter {
  client: Client;
  /** The object that owns the slices. If unset, the slices have no owner and are created in `namespace`. */
  owner?: KubeObject;
  namespace?: string;
  /** The labels to set on new slices. */
  labels: Readonly<Record<string, string>>;
}

/**
 * Creates, updates and deletes EndpointSlices as the actions specify, in order. The API server rejects a
 * write with an outdated resourceVersion or a duplicate name, so a stale cache cannot produce a wrong slice.
 * Throws ApiError Conflict if a slice was changed concurrently. The reconcile is then retried.
 */
export async function writeSlices(writer: SliceWriter, actions: readonly Action[]): Promise<void> {
  for (const action of actions) {
    await write(writer, action).catch(undefinedIf('AlreadyExists', 'NotFound'));
  }
}

async function write({ client, owner, labels, ...place }: SliceWriter, action: Action): Promise<void> {
  if (action.do === 'update') {
    await client.update(EndpointSlice, { ...action.slice, endpoints: action.endpoints });
  } else if (action.do === 'delete') {
    const { resourceVersion } = action.slice.metadata;
    const preconditions = resourceVersion === undefined ? {} : { resourceVersion };
    await client.delete(EndpointSlice, keyOf(action.slice), { preconditions });
  } else {
    const { name, addressType, ports, endpoints } = action;
    const { namespace = place.namespace } = owner?.metadata ?? {};
    const owned = owner ? { ownerReferences: [ownerReference(owner)] } : {};
    const metadata = { ...(namespace ? { namespace } : {}), name, labels: { ...labels }, ...owned };
    await client.create(EndpointSlice, { metadata, addressType, ports, endpoints });
  }
}

function keyOf({ metadata: { namespace, name } }: KubeObject): { namespace?: string; name: string } {
  return { ...(namespace === undefined ? {} : { namespace }), name };
}
