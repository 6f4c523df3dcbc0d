/**
 * Applies EndpointSlice changes. A slice that was concurrently created or deleted is not an error, because
 * its watch event requeues the owner.
 */
import { EndpointSlice } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { type KubeObject, ownerReference } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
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
 * Applies the actions in order. The API server checks resource versions and names, so a stale cache cannot
 * produce a wrong slice. Throws ApiError Conflict if a slice has changed; the reconcile is then retried.
 */
export async function writeSlices(writer: SliceWriter, actions: readonly Action[]): Promise<void> {
  for (const action of actions) {
    try {
      await write(writer, action);
    } catch (error) {
      if (!hasReason(error, 'AlreadyExists', 'NotFound')) throw error;
    }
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
