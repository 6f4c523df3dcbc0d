/**
 * The controllers delete collections only to empty a terminating namespace. A restore can cancel the namespace's
 * deletion while their request is under way, and the request must not delete the restored objects.
 */
import { names } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Call } from '../call.ts';
import { componentNames } from '../user.ts';

/** Throws ApiError Conflict if the controllers empty a namespace that is not terminating. */
export function admitNamespaceCleanup({ verb, user, backend, path: { namespace = '' } }: Call): void {
  if (verb !== 'deletecollection' || user.name !== componentNames.controllers) return;
  if (!backend.cache.isTerminating(names.Namespace, namespace))
    throw new ApiError('Conflict', `namespace ${JSON.stringify(namespace)} is not being deleted`);
}
