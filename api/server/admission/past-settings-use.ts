/**
 * Tasks may have ConfigMaps and Secrets as they were at a revision (api/kinds/tasks/task-settings.ts). Who writes that by hand could read through a
 * task what a Secret was, so only those may who can read it themselves. The job controller writes none but the present ones, and goes back to
 * those that were there.
 */
import { followedAnnotation } from '../../kinds/jobs/job-labels.ts';
import { templatesOf } from '../../kinds/jobs/job-update.ts';
import { names } from '../../kinds/names.ts';
import { pinsOf } from '../../kinds/tasks/task-settings.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { requireAuthorized } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { componentNames } from '../user.ts';
import { jobSpecsOf } from './job-specs.ts';

/** Throws ApiError Forbidden. */
export function admitPastSettings({ user, served, backend }: Call, object: AnyObject, old?: AnyObject): void {
  if (user.name === componentNames.controllers) return;
  const kind = kindId(served.kind);
  const asked = pinned(kind, object);
  if (asked.size === 0) return;
  const known = old ? pinned(kind, old) : new Set();
  const { namespace = '' } = object.metadata;
  for (const pin of asked) {
    if (known.has(pin)) continue;
    const [resource, name = ''] = pin.slice(0, pin.lastIndexOf('@')).split('/');
    requireAuthorized(
      { user, verb: 'get', group: '', resource: `${resource}s`, namespace, name },
      backend.grants,
    );
  }
}

/** `secret/db@1234` */
function pinned(kind: string, object: AnyObject): Set<string> {
  const templates = jobSpecsOf(kind, object).flatMap(({ spec }) => templatesOf(spec));
  const annotated = kind === kindId(names.Task) ? [object] : templates.map(({ template }) => template);
  const pins = annotated.flatMap(({ metadata }) => [...pinsOf(metadata)]);
  // Of a setting that is gone, a job goes on with what it took up last.
  if (kind === kindId(names.Job)) pins.push(...pinsOf(object.metadata, followedAnnotation));
  return new Set(pins.map(([name, { revision }]) => `${name}@${revision}`));
}
