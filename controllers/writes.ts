/** Builds the writes that controllers combine in transactions. Pure functions. */
import { type Resource, Task } from '../api/kinds/resources.ts';
import type { KubeObject } from '../api/meta/object-meta.ts';
import type { Write } from '../client/client.ts';

/** The write fails with Conflict if the object has changed. */
export function statusWrite<T extends KubeObject & { status: object }>(
  resource: Resource<T>,
  object: T,
  status: T['status'],
): Write {
  return { verb: 'update', resource, object: { ...object, status }, subresource: 'status' };
}

export function deletionOf({ metadata }: KubeObject, resource: Resource<KubeObject> = Task): Write {
  const { namespace, name, uid } = metadata;
  return { verb: 'delete', resource, key: { namespace, name }, options: { preconditions: { uid } } };
}
