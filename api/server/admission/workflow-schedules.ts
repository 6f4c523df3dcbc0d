/**
 * Admission for CronWorkflows, Backfills and their runs. A controller creates the runs with its own permissions,
 * and a template can change or appear after a schedule names it. The API server therefore records the author,
 * and checks each run as if the author had submitted it.
 */

import { isDeepStrictEqual } from 'node:util';
import { names } from '../../kinds/names.ts';
import type { Backfill, CronWorkflow } from '../../kinds/resources.ts';
import { runCauses, workflowSpecPath } from '../../kinds/workflows/cron-workflow.ts';
import { type Cause, maxCauses } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { requireAuthorized } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { recordAuthor, requireMayCall, requireMayUse } from './workflow-authors.ts';
import { refuseIf, resolveTemplates, storedTemplates, warnOf } from './workflow-templates.ts';

/** Checks a CronWorkflow or Backfill. Throws ApiError Invalid or Forbidden. */
export function admitWorkflowSchedule(call: Call, object: AnyObject, old?: AnyObject): void {
  if (!changesSchedule(object, old)) return;
  const { user, backend } = call;
  const namespace = object.metadata.namespace ?? '';
  const { group, plural: resource } = names.Workflow;
  requireAuthorized({ user, verb: 'create', group, resource, namespace }, backend.grants);
  if (kindId(call.served.kind) === kindId(names.CronWorkflow))
    admitCronWorkflow(call, object as CronWorkflow);
  else admitBackfill(call, object as Backfill);
  recordAuthor(call, object);
}

/**
 * Returns whether the object is new, or its spec changes in more than `suspend`. As with a CronJob, the permission
 * to update is enough to suspend and resume, and doing so does not change the recorded author.
 */
export function changesSchedule({ spec }: AnyObject, old?: AnyObject): boolean {
  return !old || !isDeepStrictEqual({ ...old.spec, suspend: true }, { ...spec, suspend: true });
}

function admitCronWorkflow(call: Call, cron: CronWorkflow): void {
  const { causes, isIncomplete } = checkRuns(call, cron);
  // Only warn if a template is missing, because it may come later in the same manifest or Helm chart.
  if (isIncomplete) warnOf(call, causes);
  else refuseIf(call, cron as AnyObject, causes);
}

/** A backfill has the same effect as a change of its CronWorkflow's schedule, so it needs the same permissions. */
function admitBackfill(call: Call, { metadata: { namespace = '' }, spec }: Backfill): void {
  const { user, backend } = call;
  const { group, plural: resource } = names.CronWorkflow;
  const name = spec.cronWorkflowName;
  requireAuthorized({ user, verb: 'update', group, resource, namespace, name }, backend.grants);
  const cron = backend.cache.kind(names.CronWorkflow).get(`${namespace}/${name}`)?.parse<CronWorkflow>();
  if (cron) checkRuns(call, cron);
}

/** Throws ApiError Forbidden if the user may not submit a run. Returns what is wrong with the templates. */
function checkRuns(call: Call, cron: CronWorkflow): { causes: Cause[]; isIncomplete: boolean } {
  const { metadata } = cron;
  const find = storedTemplates(call, metadata.namespace ?? '');
  let isIncomplete = false;
  const causes = runCauses(cron, (spec) => {
    const { templates, causes, missing } = resolveTemplates(spec, workflowSpecPath, find);
    isIncomplete = missing > 0;
    requireMayUse(call, names.CronWorkflow, { ...cron, spec: { workflowSpec: spec } } as AnyObject);
    requireMayCall(call, cron as AnyObject, templates);
    return causes;
  });
  return { causes: causes.slice(0, maxCauses), isIncomplete };
}
