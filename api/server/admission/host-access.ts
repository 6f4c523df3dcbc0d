/**
 * Guards the annotations with which an administrator gives one job access to its node, or one Service a port of a
 * local cluster's machine (docs/design/0079).
 *
 * Invariant: the tasks of a job get nothing beyond the list that an administrator wrote on that job.
 */
import { isDeepStrictEqual } from 'node:util';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { templatesOf } from '../../kinds/jobs/job-update.ts';
import { names } from '../../kinds/names.ts';
import type { Job } from '../../kinds/resources.ts';
import { hostPortsAnnotation, parseHostPorts } from '../../kinds/services/host-ports.ts';
import { hostAccessAnnotation } from '../../kinds/tasks/access-grant.ts';
import { type AnyObject, controllerOf, uidOf } from '../../meta/object-meta.ts';
import { isClusterAdmin } from '../access/tenants.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';
import { codeOf } from './job-specs.ts';

/** Only an administrator may write a job's grant, or change the code that runs with it. */
export function admitHostAccess(call: Call, job: AnyObject, old?: AnyObject): void {
  const text = changedByAdmin(call, hostAccessAnnotation, [job, old]);
  if (text !== undefined && !grantOf(job))
    throw invalid(call, job, hostAccessAnnotation, 'must be a JSON list of strings');
  if (!old || !grantOf(job) || isTrusted(call) || isDeepStrictEqual(codeIn(job), codeIn(old))) return;
  throw forbiddenWrite(call.served.kind, job.metadata.name, {
    why: `only a cluster administrator may change the tasks of a job that has the annotation ${hostAccessAnnotation}`,
  });
}

export function admitHostPorts(call: Call, service: AnyObject, old?: AnyObject): void {
  const text = changedByAdmin(call, hostPortsAnnotation, [service, old]);
  if (!parseHostPorts(text))
    throw invalid(call, service, hostPortsAnnotation, 'must be a list such as 8080:80/tcp,0.0.0.0:53:53/udp');
}

/** Returns the grant that applies to this write of a job or of one of its tasks. */
export function grantedHostAccess(call: Call, object: AnyObject): string[] | undefined {
  const kind = kindId(call.served.kind);
  const grant =
    kind === kindId(names.Job)
      ? grantOf(object)
      : kind === kindId(names.Task)
        ? grantOfOwner(call, object)
        : undefined;
  // Any user can write an owner reference, so it counts only if the job controller or an administrator did.
  return grant && isTrusted(call) ? grant : undefined;
}

function grantOfOwner({ backend }: Call, task: AnyObject): string[] | undefined {
  const owner = controllerOf(task);
  const job = owner && backend.cache.kind(names.Job).get(`${task.metadata.namespace}/${owner.name}`);
  return job?.fact(uidOf) === owner?.uid ? job?.fact(grantOf) : undefined;
}

function grantOf({ metadata }: AnyObject): string[] | undefined {
  const text = metadata.annotations?.[hostAccessAnnotation];
  const list: unknown = text === undefined ? undefined : tryOrUndefined(() => JSON.parse(text));
  return Array.isArray(list) && list.every((entry) => typeof entry === 'string') ? list : undefined;
}

function isTrusted({ user, backend }: Call): boolean {
  return user.name === componentNames.controllers || isClusterAdmin(user, backend.grants);
}

function codeIn(job: AnyObject): unknown {
  const { spec, status } = job as Pick<Job, 'spec'> & Partial<Job>;
  const templates = templatesOf(spec).map(({ template }) => codeOf(spec, template));
  return [templates, status?.stableTemplate, status?.released?.template];
}

/**
 * Returns the annotation's value if the write sets or changes it. Throws ApiError Forbidden if the user is not an
 * administrator. That includes the controllers, which copy annotations from the objects of any user.
 */
function changedByAdmin(
  { user, backend, served }: Call,
  key: string,
  [{ metadata }, old]: [AnyObject, AnyObject | undefined],
): string | undefined {
  const text = metadata.annotations?.[key];
  if (text === undefined || text === old?.metadata.annotations?.[key]) return undefined;
  if (isClusterAdmin(user, backend.grants)) return text;
  throw forbiddenWrite(served.kind, metadata.name, {
    why: `only a cluster administrator may set the annotation ${key}`,
  });
}

function invalid({ served }: Call, { metadata }: AnyObject, key: string, message: string): Error {
  return invalidError(served.kind, metadata.name, [{ field: `metadata.annotations[${key}]`, message }]);
}
