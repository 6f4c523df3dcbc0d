/**
 * Admission for CronWorkflows, Backfills and their runs. A controller creates the runs with its own permissions,
 * and a template can change or appear after a schedule names it. The API server therefore records the author,
 * and checks each run as if the author had submitted it.
 */
import { isDeepStrictEqual } from 'node:util';
import { backfillLabel } from '../../kinds/jobs/job-labels.ts';
import { names } from '../../kinds/names.ts';
import type { Backfill, CronWorkflow } from '../../kinds/resources.ts';
import { runCauses, workflowSpecPath } from '../../kinds/workflows/cron-workflow.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import { type AnyObject, controllerOf } from '../../meta/object-meta.ts';
import { requireAuthorized } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { completeCause, invalidError, maxCauses } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';
import { admitPriority } from './priority-use.ts';
import { admitQueue } from './queue-use.ts';
import { admitSecretUse } from './secret-use.ts';
import { resolveTemplates, storedTemplates } from './workflow-templates.ts';

/** Throws ApiError Invalid or Forbidden. Must run after a Workflow has received the copies of its templates. */
export function admitWorkflowSchedule(call: Call, object: AnyObject, old?: AnyObject): void {
  const kind = kindId(call.served.kind);
  if (kind === kindId(names.Workflow) && !old) admitRun(call, object);
  const isCron = kind === kindId(names.CronWorkflow);
  if (!isCron && kind !== kindId(names.Backfill)) return;
  // As with a CronJob, the permission to update is enough to suspend and resume. The author stays the same.
  if (old && isDeepStrictEqual({ ...old.spec, suspend: true }, { ...object.spec, suspend: true })) return;
  const { user, backend } = call;
  const namespace = object.metadata.namespace ?? '';
  const { group, plural: resource } = names.Workflow;
  requireAuthorized({ user, verb: 'create', group, resource, namespace }, backend.grants);
  if (isCron) admitCronWorkflow(call, object as CronWorkflow);
  else admitBackfill(call, object as Backfill);
  object.status = { ...object.status, author: { name: user.name, groups: [...user.groups] } };
}

function admitCronWorkflow(call: Call, cron: CronWorkflow): void {
  const { causes, isIncomplete } = checkRuns(call, cron);
  // A missing template may come later in the same manifest or Helm chart.
  if (isIncomplete) call.warnings.push(...causes.map(({ field, message }) => `${field}: ${message}`));
  else if (causes.length > 0)
    throw invalidError(
      call.served.kind,
      cron.metadata.name,
      causes.map((cause) => completeCause(cause, cron as AnyObject)),
    );
}

/** A backfill has the same effect as a change of the schedule, so it needs the same permissions. */
function admitBackfill(call: Call, { metadata: { namespace = '' }, spec }: Backfill): void {
  const { user, backend } = call;
  const { group, plural: resource } = names.CronWorkflow;
  const name = spec.cronWorkflowName;
  requireAuthorized({ user, verb: 'update', group, resource, namespace, name }, backend.grants);
  const cron = backend.cache.kind(names.CronWorkflow).get(`${namespace}/${name}`)?.parse<CronWorkflow>();
  if (cron) checkRuns(call, cron);
}

/** Throws ApiError Forbidden if the user may not submit a run. Returns what is wrong with the templates. */
function checkRuns(call: Call, cron: CronWorkflow) {
  const { metadata } = cron;
  const stored = storedTemplates(call, metadata.namespace ?? '');
  let isIncomplete = false;
  const find: typeof stored = (name) => {
    const found = stored(name);
    isIncomplete ||= found === undefined;
    return found;
  };
  const causes = runCauses(cron, (spec) => {
    const { templates, causes } = resolveTemplates(spec, workflowSpecPath, find);
    requireMayUse(call, names.CronWorkflow, { ...cron, spec: { workflowSpec: spec } } as AnyObject);
    requireMayUse(call, names.Workflow, { ...cron, spec: {}, status: { templates } } as AnyObject);
    return causes;
  });
  return { causes: causes.slice(0, maxCauses), isIncomplete };
}

/** Checks a workflow that a controller starts for a CronWorkflow against the permissions of its authors. */
function admitRun(call: Call, run: AnyObject): void {
  const owner = controllerOf(run);
  if (call.user.name !== componentNames.controllers || owner?.kind !== names.CronWorkflow.kind) return;
  const { namespace, labels } = run.metadata;
  const sources = [
    { kind: names.CronWorkflow, name: owner.name },
    { kind: names.Backfill, name: labels?.[backfillLabel] },
  ];
  for (const { kind, name } of sources) {
    if (name === undefined) continue;
    const source = call.backend.cache.kind(kind).get(`${namespace}/${name}`);
    const user = source?.parse<Backfill | CronWorkflow>().status.author;
    if (!user) throw new ApiError('Conflict', `${kind.kind} "${name}" no longer exists`);
    try {
      requireMayUse({ ...call, user }, names.Workflow, run);
    } catch (error) {
      if (!hasReason(error, 'Forbidden')) throw error;
      const advice = `runs have the permissions of the user who last changed ${kind.singular}/${name}`;
      throw new ApiError('Forbidden', `${error.message}; ${advice}`);
    }
  }
}

/** Runs the checks that depend on the user, as if the user created `object` as a new object of `kind`. */
function requireMayUse(
  call: Call,
  kind: typeof names.Workflow | typeof names.CronWorkflow,
  object: AnyObject,
): void {
  const asKind = {
    ...call,
    warnings: [],
    served: { ...call.served, kind: { ...call.served.kind, ...kind } },
  };
  for (const check of [admitQueue, admitPriority, admitSecretUse]) check(asKind, object);
}
