/**
 * Adds hints for the Job and CronJob kinds, which exist in both batch/v1 and gantry.dev. In kubectl, plain
 * `jobs` and `cronjobs` mean the batch/v1 kinds, but in earlier Gantry releases they meant the gantry.dev
 * kinds. There are two hints:
 * - If a batch/v1 object is not found but a gantry.dev object has the same name, the NotFound error says so.
 * - If kubectl lists batch/v1 objects and gantry.dev objects exist too, a warning says that the list omits
 *   them.
 */
import { type KindNames, names, systemNamespace } from '../../kinds/names.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import { type AnyObject, controllerOf } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';

const ownKinds: readonly KindNames[] = [names.Job, names.CronJob];

export async function withJobGroupHints<T>(call: Call, handle: (call: Call) => Promise<T>): Promise<T> {
  if (call.verb === 'list') warnOfGantryJobs(call);
  try {
    return await handle(call);
  } catch (error) {
    const gantryKind = hasReason(error, 'NotFound') ? gantryKindWithName(call) : undefined;
    if (!gantryKind) throw error;
    const { message, details } = error as ApiError;
    const [shortName] = gantryKind.shortNames;
    const hint = `an object with this name exists in API group ${gantryKind.group}; to see it, run: kubectl get ${shortName} ${call.path.name}`;
    throw new ApiError('NotFound', `${message}; ${hint}`, details);
  }
}

/**
 * Warns that `kubectl get jobs` shows only batch/v1 Jobs, if gantry.dev Jobs exist too. The same applies to
 * CronJobs. Only kubectl gets the warning, because other clients always specify the API group.
 */
function warnOfGantryJobs({ backend, path: { resource, namespace }, request, user, warnings }: Call): void {
  const kind = ownKinds.find(({ plural }) => plural === resource);
  if (!kind || !String(request.headers['user-agent']).startsWith('kubectl')) return;
  const scope = namespace === undefined ? {} : { namespace };
  if (!authorize({ user, verb: 'list', group: kind.group, resource, ...scope }, backend.grants).allowed)
    return;
  for (const object of backend.cache.kind(kind).list(scope)) {
    if (!object.fact(isUsersOwn)) continue;
    warnings.push(
      `this list contains only ${resource}.batch; to list the ${resource}.${kind.group} that also exist, run: kubectl get ${kind.shortNames[0]}`,
    );
    return;
  }
}

/**
 * Returns whether a job belongs to a user. Returns false for Gantry's internal jobs. Gantry creates such jobs
 * to run ingress proxies, and to run Kubernetes workloads such as Deployments.
 */
function isUsersOwn(object: AnyObject): boolean {
  const owner = controllerOf(object);
  return owner
    ? owner.apiVersion.startsWith(`${names.Job.group}/`)
    : object.metadata.namespace !== systemNamespace;
}

/**
 * Decides whether a NotFound error for a batch/v1 Job or CronJob should point the user to a gantry.dev object
 * with the same name. Returns the kind of that object if it exists and the user may read it.
 */
function gantryKindWithName({
  backend,
  path: { resource, namespace, name },
  user,
}: Call): KindNames | undefined {
  const kind = ownKinds.find(({ plural }) => plural === resource);
  if (!kind || namespace === undefined || name === undefined) return undefined;
  if (!backend.cache.kind(kind).get(`${namespace}/${name}`)) return undefined;
  const asked = { user, verb: 'get', group: kind.group, resource, namespace, name };
  return authorize(asked, backend.grants).allowed ? kind : undefined;
}
