/** Builds the write operations that controllers send, often combined in transactions. Pure functions. */
import { type Resource, Task } from '../../api/kinds/resources.ts';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Write } from '../../client/client.ts';

/**
 * Returns the body of a status update, without the parts that the API server would ignore. Annotations stay,
 * because a status update of a Kubernetes kind writes them too.
 */
export function statusBody<T extends KubeObject & { status: object }>(object: T, status: T['status']): T {
  const { apiVersion, kind } = object;
  const { namespace, name, uid, resourceVersion, annotations } = object.metadata;
  return {
    apiVersion,
    kind,
    metadata: { namespace, name, uid, resourceVersion, annotations },
    status,
  } as unknown as T;
}

/** The write fails with Conflict if the object has changed. */
export function statusWrite<T extends KubeObject & { status: object }>(
  resource: Resource<T>,
  object: T,
  status: T['status'],
): Write {
  return { verb: 'update', resource, object: statusBody(object, status), subresource: 'status' };
}

export function deletionOf({ metadata }: KubeObject, resource: Resource<KubeObject> = Task): Write {
  const { namespace, name, uid } = metadata;
  return { verb: 'delete', resource, key: { namespace, name }, options: { preconditions: { uid } } };
}

/** Rewords the error of a transaction for events and conditions, whose readers know nothing of the transaction. */
export function withoutOperationIndex(error: unknown): ApiError {
  const { reason, message, details } = asApiError(error);
  return new ApiError(reason, message.replace(/^operations\[\d+\]: /, ''), details, error);
}
