/**
 * A NodeMaintenance or NodeHealthCheck runs commands as root on nodes, including the servers that hold the
 * cluster's keys. Its author must therefore have all permissions already.
 */
import { isDeepStrictEqual } from 'node:util';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import { componentNames } from '../user.ts';

const components: readonly string[] = [componentNames.controllers, componentNames.scheduler];

/** Throws ApiError Forbidden. The status is protected too, because it determines where a command runs next. */
export function admitNodeCommands(
  { user, served, path, backend }: Call,
  object: AnyObject,
  old?: AnyObject,
): void {
  const isExempt =
    path.subresource === 'status'
      ? components.includes(user.name)
      : isDeepStrictEqual(object.spec, old?.spec);
  if (isExempt || authorize({ user, verb: '*', group: '*', resource: '*' }, backend.grants).allowed) return;
  const { name } = object.metadata;
  throw forbiddenWrite(served.kind, name, {
    why: `it can run commands as root on nodes, so user ${JSON.stringify(user.name)} needs the role cluster-admin in the whole cluster`,
  });
}
