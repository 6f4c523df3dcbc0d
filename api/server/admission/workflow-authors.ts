/**
 * Checks that every user who contributes to a workflow may use its queues, priority classes and Secrets: the user who
 * starts it, and the authors of its schedule, backfill and templates. A controller creates the jobs with its own
 * permissions, so any of these users could otherwise gain access by changing an expression or an argument.
 */
import { backfillLabel } from '../../kinds/jobs/job-labels.ts';
import { type KindNames, names } from '../../kinds/names.ts';
import type { Workflow } from '../../kinds/resources.ts';
import type { Author, Authored } from '../../kinds/workflows/author.ts';
import type { Checks } from '../../kinds/workflows/checks.ts';
import type { NamedDefinition } from '../../kinds/workflows/definition.ts';
import { stepsIn } from '../../kinds/workflows/workflow-state.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import { type AnyObject, controllerOf } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { componentNames } from '../user.ts';
import { admitPriority } from './priority-use.ts';
import { admitQueue } from './queue-use.ts';
import { admitSecretUse } from './secret-use.ts';

/** An object that contributes to a run. `author` is unset if the object is gone or has no `status.author`. */
interface Source {
  kind: KindNames;
  name: string;
  author: Author | undefined;
}

export function recordAuthor({ user }: Call, object: AnyObject): void {
  object.status = { ...object.status, author: { name: user.name, groups: [...user.groups] } };
}

/** Runs the checks that depend on the user, as if the user created `object` as a new object of `kind`. */
export function requireMayUse(call: Call, kind: KindNames, object: AnyObject): void {
  const asKind = {
    ...call,
    warnings: [],
    served: { ...call.served, kind: { ...call.served.kind, ...kind } },
  };
  for (const check of [admitQueue, admitPriority, admitSecretUse]) check(asKind, object);
}

/** Throws ApiError Forbidden if the user may not run the templates on behalf of `object`. */
export function requireMayCall(call: Call, object: AnyObject, templates: readonly NamedDefinition[]): void {
  requireMayUse(call, names.Workflow, { ...object, spec: {}, status: { templates } });
}

const authorIn = (object: AnyObject): Author | undefined => (object as Authored).status?.author;

function sourceOf({ backend, path }: Call, kind: KindNames, name: string): Source {
  return { kind, name, author: backend.cache.kind(kind).get(`${path.namespace}/${name}`)?.fact(authorIn) };
}

/** Returns the CronWorkflow and the Backfill to which a workflow belongs. */
function schedulesOf(call: Call, run: AnyObject): Source[] {
  const owner = controllerOf(run);
  if (owner?.kind !== names.CronWorkflow.kind) return [];
  const backfill = run.metadata.labels?.[backfillLabel];
  return [
    sourceOf(call, names.CronWorkflow, owner.name),
    ...(backfill === undefined ? [] : [sourceOf(call, names.Backfill, backfill)]),
  ];
}

function asAuthor(call: Call, { kind, name, author }: Source, check: (call: Call) => void): void {
  try {
    if (author) check({ ...call, user: author });
  } catch (error) {
    if (!hasReason(error, 'Forbidden')) throw error;
    const advice = `runs have the permissions of the user who last changed ${kind.singular}/${name}`;
    throw new ApiError('Forbidden', `${error.message}; ${advice}`);
  }
}

/** Checks a workflow that a controller starts for a CronWorkflow against the permissions of its authors. */
export function admitScheduledRun(call: Call, run: AnyObject): void {
  if (call.user.name !== componentNames.controllers) return;
  for (const source of schedulesOf(call, run)) {
    if (!source.author)
      throw new ApiError('Conflict', `${source.kind.kind} "${source.name}" no longer exists`);
    asAuthor(call, source, (own) => requireMayUse(own, names.Workflow, run));
  }
}

/**
 * Checks that the author of each template of a new workflow may run the templates that it calls, directly or not. A
 * called template may have been created or changed since the author was checked. Throws ApiError Forbidden.
 */
export function* callerChecks(call: Call, run: Workflow): Checks {
  const { templates = [] } = run.status;
  const calls = new Map(
    templates.map(({ name, spec }) => [
      name,
      new Set(stepsIn(spec, '').flatMap(({ step }) => step.workflow?.template ?? [])),
    ]),
  );
  for (const [caller, direct] of calls) {
    const reached = new Set(direct);
    for (const name of reached) for (const next of calls.get(name) ?? []) reached.add(next);
    const source = sourceOf(call, names.WorkflowTemplate, caller);
    const called = templates.filter(({ name }) => reached.has(name));
    asAuthor(call, source, (own) => requireMayCall(own, run as AnyObject, called));
    yield [];
  }
}

/** Sets `status.authors` of a new workflow that uses `preventSelfApproval`. A sub-workflow inherits from `parent`. */
export function recordRunAuthors(call: Call, run: Workflow, parent: Workflow | undefined): void {
  const { templates = [] } = run.status;
  const steps = [run, ...templates].flatMap(({ spec }) => stepsIn(spec, ''));
  if (!steps.some(({ step }) => step.approval?.preventSelfApproval)) return;
  const sources = [
    ...schedulesOf(call, run as AnyObject),
    ...templates.map(({ name }) => sourceOf(call, names.WorkflowTemplate, name)),
  ];
  const users = [call.user.name, ...sources.flatMap(({ author }) => author?.name ?? [])];
  const authors = new Set(
    parent?.status.authors ?? users.filter((name) => name !== componentNames.controllers),
  );
  run.status = { ...run.status, authors: [...authors] };
}
