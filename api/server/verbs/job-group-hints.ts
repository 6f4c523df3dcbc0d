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
import { type Call, keyOfCall } from '../call.ts';

export async function withJobGroupHints<T>(call: Call, handle: (call: Call) => Promise<T>): Promise<T> {
  if (call.verb === 'list') warnOfGantryJobs(call);
  try {
    return await handle(call);
  } catch (error) {
    const gantryKind = hasReason(error, 'NotFound') ? readableGantryKind(call, 'get') : undefined;
    if (!gantryKind || !call.backend.cache.kind(gantryKind).get(keyOfCall(call))) throw error;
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
function warnOfGantryJobs(call: Call): void {
  const kind = call.request.headers['user-agent']?.startsWith('kubectl') && readableGantryKind(call, 'list');
  if (!kind) return;
  const { resource, namespace } = call.path;
  for (const object of call.backend.cache.kind(kind).list({ namespace })) {
    if (!object.fact(isUsersOwn)) continue;
    call.warnings.push(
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

/** Returns the gantry.dev kind with the plural of the request, if the user may use `verb` on it in the same place. */
function readableGantryKind({ backend, path, user }: Call, verb: 'get' | 'list'): KindNames | undefined {
  const { resource, namespace, name } = path;
  const kind = [names.Job, names.CronJob].find(({ plural }) => plural === resource);
  const asked = { user, verb, group: names.Job.group, resource, namespace, name };
  return kind && authorize(asked, backend.grants).allowed ? kind : undefined;
}
