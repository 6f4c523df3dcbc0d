/**
 * A task can be pinned to a historical revision of a ConfigMap or Secret (api/kinds/tasks/config-pins.ts).
 * Through such a task, a user could read a Secret's old value. A user who sets a pin therefore needs
 * permission to read the ConfigMap or Secret.
 *
 * The job controller is exempt, because it only pins current revisions or rolls back to earlier pins.
 */
import { followedAnnotation } from '../../kinds/jobs/job-labels.ts';
import { templatesOf } from '../../kinds/jobs/job-update.ts';
import { names } from '../../kinds/names.ts';
import type { Job } from '../../kinds/resources.ts';
import { parseConfigPins } from '../../kinds/tasks/config-pins.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { requireAuthorized } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { componentNames } from '../user.ts';
import { jobSpecsOf } from './job-specs.ts';

/**
 * A job can pin a ConfigMap or Secret, which means that it refers to one specific revision of that object.
 * This function throws ApiError Forbidden if a write adds such a reference and the user may not read the
 * object.
 */
export function admitPinnedRevisions(
  { user, served, backend }: Call,
  object: AnyObject,
  old?: AnyObject,
): void {
  if (user.name === componentNames.controllers) return;
  const kind = kindId(served.kind);
  const requested = pinned(kind, object);
  if (requested.size === 0) return;
  const known = old ? pinned(kind, old) : new Set();
  const { namespace = '' } = object.metadata;
  for (const pin of requested) {
    if (known.has(pin)) continue;
    const [resource, name = ''] = pin.slice(0, pin.lastIndexOf('@')).split('/');
    requireAuthorized(
      { user, verb: 'get', group: '', resource: `${resource}s`, namespace, name },
      backend.grants,
    );
  }
}

/**
 * Returns the ConfigMap and Secret revisions that the object pins, in the form `secret/db@1234`. A task with
 * a pinned revision uses that revision instead of the latest one.
 */
function pinned(kind: string, object: AnyObject): Set<string> {
  const templates = jobSpecsOf(kind, object).flatMap(({ spec }) => templatesOf(spec));
  const annotated = kind === kindId(names.Task) ? [object] : templates.map(({ template }) => template);
  const pins = annotated.flatMap(({ metadata }) => [...parseConfigPins(metadata)]);
  // A job can also pin ConfigMap and Secret revisions outside its task template, in the annotation
  // gantry.dev/followed-settings. Add those to the result, so that setting them requires `get` permission
  // too. Otherwise, a user could edit the annotation and read an old Secret through the job's tasks.
  //
  // The annotation is used by jobs that start a rollout whenever one of their ConfigMaps or Secrets changes
  // (`spec.update.follow: settings`). It lists the revisions that were last rolled out. If the ConfigMap or
  // Secret is deleted, the job keeps using the listed revision.
  if (kind === kindId(names.Job)) pins.push(...parseConfigPins(object.metadata, followedAnnotation));
  const released = kind === kindId(names.Job) ? (object as Partial<Job>).status?.released : undefined;
  if (released) pins.push(...parseConfigPins(released.template.metadata ?? {}));
  return new Set(pins.map(([name, { revision }]) => `${name}@${revision}`));
}
