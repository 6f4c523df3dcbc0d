/**
 * Two groups have Jobs and CronJobs, and kubectl's plain words mean those of batch/v1. In earlier releases they meant
 * Gantry's, so a NotFound error names Gantry's object of that name, and a list by kubectl warns when it leaves some out.
 */
import { type KindNames, names, systemNamespace } from '../../kinds/names.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import { type AnyObject, controllerOf } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';

const ownKinds: readonly KindNames[] = [names.Job, names.CronJob];

export async function orNamesake<T>(call: Call, handle: (call: Call) => Promise<T>): Promise<T> {
  if (call.verb === 'list') warnOfNamesakes(call);
  try {
    return await handle(call);
  } catch (error) {
    const namesake = hasReason(error, 'NotFound') ? namesakeOf(call) : undefined;
    if (!namesake) throw error;
    const { message, details } = error as ApiError;
    const [shortName] = namesake.shortNames;
    const hint = `there is one of ${namesake.group}: kubectl get ${shortName} ${call.path.name}`;
    throw new ApiError('NotFound', `${message}; ${hint}`, details);
  }
}

/** Only for kubectl, which resolves plain words; every other client names the group that it means. */
function warnOfNamesakes({ backend, path: { resource, namespace }, request, user, warnings }: Call): void {
  const kind = ownKinds.find(({ plural }) => plural === resource);
  if (!kind || !String(request.headers['user-agent']).startsWith('kubectl')) return;
  const scope = namespace === undefined ? {} : { namespace };
  if (!authorize({ user, verb: 'list', group: kind.group, resource, ...scope }, backend.grants).allowed)
    return;
  for (const object of backend.cache.kind(kind).list(scope)) {
    if (!object.fact(isUsersOwn)) continue;
    warnings.push(
      `this lists ${resource}.batch only; there are also ${resource}.${kind.group}: kubectl get ${kind.shortNames[0]}`,
    );
    return;
  }
}

/** Not one of the jobs that Gantry runs for its proxies, or for a Deployment or another kind of Kubernetes. */
function isUsersOwn(object: AnyObject): boolean {
  const owner = controllerOf(object);
  return owner
    ? owner.apiVersion.startsWith(`${names.Job.group}/`)
    : object.metadata.namespace !== systemNamespace;
}

/** Of whom the user may know. */
function namesakeOf({ backend, path: { resource, namespace, name }, user }: Call): KindNames | undefined {
  const kind = ownKinds.find(({ plural }) => plural === resource);
  if (!kind || namespace === undefined || name === undefined) return undefined;
  if (!backend.cache.kind(kind).get(`${namespace}/${name}`)) return undefined;
  const asked = { user, verb: 'get', group: kind.group, resource, namespace, name };
  return authorize(asked, backend.grants).allowed ? kind : undefined;
}
