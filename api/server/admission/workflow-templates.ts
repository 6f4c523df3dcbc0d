/**
 * Copies the WorkflowTemplates that a new Workflow uses into its status, so that later edits do not affect the
 * run. This runs before the checks of job specs, which therefore hold the Workflow's author to the same rules
 * as if the author had written the templates' jobs.
 */
import { names } from '../../kinds/names.ts';
import type { Workflow, WorkflowTemplate } from '../../kinds/resources.ts';
import type { NamedDefinition, WorkflowDefinition } from '../../kinds/workflows/definition.ts';
import { callCauses } from '../../kinds/workflows/definition-rules.ts';
import { argumentCauses } from '../../kinds/workflows/values.ts';
import type { WorkflowSpec } from '../../kinds/workflows/workflow.ts';
import {
  definitionOf,
  stepsIn,
  stepsOf,
  templateNotFound,
  templatePath,
} from '../../kinds/workflows/workflow-state.ts';
import { ApiError, type Cause, causeIf } from '../../meta/api-error.ts';
import { type AnyObject, controllerOf } from '../../meta/object-meta.ts';
import { maxValueBytes } from '../../store/store.ts';
import { requireAuthorized } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { completeCause, invalidError, maxCauses } from '../schema/field-errors.ts';
import { componentNames } from '../user.ts';

const maxTemplates = 100;
/** The room that the status needs later: for each step besides its name, and for messages and outputs. */
const statusBytes = { perStep: 150, fixed: 128 * 1024 };

/** Throws ApiError Invalid or Forbidden. A WorkflowTemplate only gets warnings, because others may follow it. */
export function admitWorkflow(call: Call, object: AnyObject, old?: AnyObject): void {
  const kind = kindId(call.served.kind);
  if (kind === kindId(names.WorkflowTemplate)) warnOfCalls(call, object as WorkflowTemplate);
  if (kind !== kindId(names.Workflow) || old) return;
  const workflow = object as Workflow;
  const { metadata, spec } = workflow;
  const parent = parentOf(call, workflow);
  const find = parent ? copiesIn(parent) : storedTemplates(call, metadata.namespace ?? '');
  const { templates, causes } = resolveTemplates(spec, 'spec', find);
  if (templates.length > 0) workflow.status = { templates };
  if (parent) workflow.status.depth = (parent.status.depth ?? 0) + 1;
  causes.push(...sizeCauses(workflow));
  if (causes.length === 0) return;
  const complete = causes.slice(0, maxCauses).map((cause) => completeCause(cause, object));
  throw invalidError(call.served.kind, metadata.name, complete);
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

/** Returns the workflow for whose step the controller creates this one. */
function parentOf({ user, backend }: Call, workflow: Workflow): Workflow | undefined {
  const owner = controllerOf(workflow);
  if (user.name !== componentNames.controllers || owner?.kind !== names.Workflow.kind) return undefined;
  const key = `${workflow.metadata.namespace}/${owner.name}`;
  const parent = backend.cache.kind(names.Workflow).get(key)?.parse<Workflow>();
  if (parent?.metadata.uid === owner.uid) return parent;
  throw new ApiError('Conflict', `the parent workflow "${owner.name}" no longer exists`);
}

/**
 * Finds the templates that a workflow spec uses, directly or through sub-workflows, and checks all arguments
 * against them. `path` is the field path of the spec.
 */
export function resolveTemplates(
  spec: WorkflowSpec,
  path: string,
  find: FindTemplate,
): { templates: NamedDefinition[]; causes: Cause[] } {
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
  for (const [name, field] of wanted) {
    if (wanted.size > maxTemplates)
      return { templates: [], causes: causeIf(path, `may use at most ${maxTemplates} templates`) };
    const found = find(name);
    if (found) templates.push({ name, spec: found });
    else causes.push({ field, message: templateNotFound(name) });
    addCalls(found ?? {}, templatePath(name));
  }
  const own = templates.find(({ name }) => name === spec.template)?.spec;
  causes.push(
    ...(own ? argumentCauses(own.parameters ?? [], spec.arguments ?? {}, `${path}.arguments`) : []),
    ...callCauses(definitionOf({ spec }), path, templates),
    ...templates.flatMap((template) => callCauses(template.spec, templatePath(template.name), templates)),
  );
  return { templates, causes };
}

function warnOfCalls(call: Call, { metadata, spec }: WorkflowTemplate): void {
  const stored = storedTemplates(call, metadata.namespace ?? '');
  const { causes } = resolveTemplates(spec, 'spec', (name) => (name === metadata.name ? spec : stored(name)));
  const own = causes.filter(({ field }) => field.startsWith('spec')).slice(0, maxCauses);
  call.warnings.push(...own.map(({ field, message }) => `${field}: ${message}`));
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
