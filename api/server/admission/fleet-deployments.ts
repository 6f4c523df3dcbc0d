/** The hub creates a FleetDeployment's objects with its own credentials, so the author must be allowed to create them. */
import { isDeepStrictEqual } from 'node:util';
import { names } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';

/** Throws ApiError Forbidden. */
export function admitFleetDeployment(
  { user, backend, served: { kind } }: Call,
  { metadata, spec }: AnyObject,
  old?: AnyObject,
): void {
  if (isDeepStrictEqual(spec, old?.spec)) return;
  const { namespace, name } = metadata;
  for (const { group, plural: resource } of spec?.['service']
    ? [names.Deployment, names.Service]
    : [names.Deployment])
    if (!authorize({ user, verb: 'create', group, resource, namespace }, backend.grants).allowed)
      throw forbiddenWrite(kind, name, {
        why: `it creates ${resource} in member clusters, but user ${JSON.stringify(user.name)} cannot create ${resource} in namespace "${namespace}"`,
      });
}
