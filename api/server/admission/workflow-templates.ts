/**
 * Copies the WorkflowTemplates that a new Workflow uses into its status, so that later edits do not affect the
 * run. This runs before the checks of job specs, which therefore hold the Workflow's author to the same rules
 * as if the author had written the templates' jobs.
 */
import { isDeepStrictEqual } from 'node:util';
import { names } from '../../kinds/names.ts';
import type { Workflow, WorkflowTemplate } from '../../kinds/resources.ts';
import type { NamedDefinition, WorkflowDefinition } from '../../kinds/workflows/definition.ts';
import { jsonBytes } from '../../kinds/workflows/run-size.ts';
import { argumentCauses } from '../../kinds/workflows/values.ts';
import type { WorkflowSpec } from '../../kinds/workflows/workflow.ts';
import {
  definitionOf,
  stepsIn,
  stepsOf,
  templateNotFound,
  templatePath,
} from '../../kinds/workflows/workflow-state.ts';
import { ApiError, type Cause, causeIf, maxCauses } from '../../meta/api-error.ts';
import { type AnyObject, controllerOf } from '../../meta/object-meta.ts';
import { maxValueBytes } from '../../store/store.ts';
import { requireAuthorized } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { completeCause, invalidError } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';
import { recordAuthor, recordRunAuthors, requireMayCall, requireMayUse } from './workflow-authors.ts';

const maxTemplates = 100;
/** The bytes to reserve for the status: `perStep` in addition to each step's name, `fixed` for messages and outputs. */
const statusBytes = { perStep: 150, fixed: 128 * 1024 };

/** Throws ApiError Invalid or Forbidden. */
export function admitWorkflowTemplate(call: Call, object: AnyObject, old?: AnyObject): void {
  if (!isDeepStrictEqual(object.spec, old?.spec)) admitTemplate(call, object);
}

/** Copies the templates that a new Workflow uses into its status. Throws ApiError Invalid or Forbidden. */
export function admitWorkflow(call: Call, object: AnyObject): void {
  const workflow = object as Workflow;
  const { metadata, spec } = workflow;
  const parent = parentOf(call, workflow);
  const find = parent ? copiesIn(parent) : storedTemplates(call, metadata.namespace ?? '');
  const { templates, causes } = resolveTemplates(spec, 'spec', find);
  if (templates.length > 0) workflow.status = { templates };
  if (parent) workflow.status.depth = (parent.status.depth ?? 0) + 1;
  recordRunAuthors(call, workflow, parent);
  refuseIf(call, object, [...causes, ...sizeCauses(workflow)]);
}

/** Any change of a template can change what its jobs run, so the author is checked as for a new template. */
function admitTemplate(call: Call, object: AnyObject): void {
  const { templates, causes } = templatesCalledBy(call, object as WorkflowTemplate);
  requireMayUse(call, names.WorkflowTemplate, object);
  requireMayCall(call, object, templates);
  recordAuthor(call, object);
  // Only warn about missing templates, because they may come later in the same manifest.
  warnOf(
    call,
    causes.filter(({ field }) => field.startsWith('spec')),
  );
}

export function templatesCalledBy(call: Call, { metadata, spec }: WorkflowTemplate): ResolvedTemplates {
  const stored = storedTemplates(call, metadata.namespace ?? '');
  return resolveTemplates(spec, 'spec', (name) => (name === metadata.name ? spec : stored(name)));
}

/** Throws ApiError Invalid if there are any causes. */
export function refuseIf({ served }: Call, object: AnyObject, causes: readonly Cause[]): void {
  if (causes.length === 0) return;
  const complete = causes.slice(0, maxCauses).map((cause) => completeCause(cause, object));
  throw invalidError(served.kind, object.metadata.name, complete);
}

export function warnOf({ warnings }: Call, causes: readonly Cause[]): void {
  warnings.push(...causes.slice(0, maxCauses).map(({ field, message }) => `${field}: ${message}`));
}

type FindTemplate = (name: string) => WorkflowDefinition | undefined;

/** Returns a lookup of a namespace's templates, which throws ApiError Forbidden if the user may not read one. */
export function storedTemplates({ user, backend }: Call, namespace: string): FindTemplate {
  const { group, plural: resource } = names.WorkflowTemplate;
  return (name) => {
    requireAuthorized({ user, verb: 'get', group, resource, namespace, name }, backend.grants);
    return backend.cache.kind(names.WorkflowTemplate).get(`${namespace}/${name}`)?.parse<WorkflowTemplate>()
      .spec;
  };
}

function copiesIn({ status: { templates = [] } }: Workflow): FindTemplate {
  return (name) => templates.find((template) => template.name === name)?.spec;
}

/** Returns the parent of a sub-workflow that the controller creates for a step, and undefined for other workflows. */
function parentOf({ user, backend }: Call, workflow: Workflow): Workflow | undefined {
  const owner = controllerOf(workflow);
  if (user.name !== componentNames.controllers || owner?.kind !== names.Workflow.kind) return undefined;
  const key = `${workflow.metadata.namespace}/${owner.name}`;
  const parent = backend.cache.kind(names.Workflow).get(key)?.parse<Workflow>();
  if (parent?.metadata.uid === owner.uid) return parent;
  throw new ApiError('Conflict', `the parent workflow "${owner.name}" no longer exists`);
}

interface ResolvedTemplates {
  templates: NamedDefinition[];
  causes: Cause[];
  /** The number of templates that do not exist. */
  missing: number;
}

/**
 * Finds the templates that a workflow spec uses, directly or through sub-workflows, and checks the spec's own
 * arguments. `path` is the field path of the spec.
 */
export function resolveTemplates(spec: WorkflowSpec, path: string, find: FindTemplate): ResolvedTemplates {
  const templates: NamedDefinition[] = [];
  const causes: Cause[] = [];
  const wanted = new Map<string, string>();
  const addCalls = (definition: Partial<WorkflowDefinition>, at: string): void => {
    for (const { step, path: place } of stepsIn(definition, at))
      if (step.workflow && !wanted.has(step.workflow.template))
        wanted.set(step.workflow.template, `${place}.workflow.template`);
  };
  if (spec.template !== undefined) wanted.set(spec.template, `${path}.template`);
  addCalls(spec, path);
  let bytes = 0;
  for (const [name, field] of wanted) {
    const found = find(name);
    bytes += found ? jsonBytes(found) : 0;
    if (wanted.size > maxTemplates || bytes > maxValueBytes) {
      const limit = `may use at most ${maxTemplates} templates, with ${maxValueBytes / 1024} KiB in all`;
      return { templates: [], causes: causeIf(path, limit), missing: 0 };
    }
    if (found) templates.push({ name, spec: found });
    else causes.push({ field, message: templateNotFound(name) });
    addCalls(found ?? {}, templatePath(name));
  }
  const own = templates.find(({ name }) => name === spec.template)?.spec;
  if (own) causes.push(...argumentCauses(own.parameters ?? [], spec.arguments ?? {}, `${path}.arguments`));
  return { templates, causes, missing: wanted.size - templates.length };
}

function sizeCauses(workflow: Workflow): Cause[] {
  const steps = stepsOf(definitionOf(workflow));
  const bytes = steps.reduce(
    (sum, { name }) => sum + statusBytes.perStep + name.length,
    Buffer.byteLength(JSON.stringify(workflow)) + statusBytes.fixed,
  );
  const kib = (amount: number): number => Math.ceil(amount / 1024);
  return causeIf(
    'spec',
    bytes > maxValueBytes &&
      `with the status of its ${steps.length} steps, the workflow would need ${kib(bytes)} KiB, but the limit is ${kib(maxValueBytes)} KiB; share job specs through jobTemplates, or move steps into sub-workflows`,
  );
}
