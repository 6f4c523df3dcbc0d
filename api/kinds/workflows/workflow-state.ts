/**
 * Helpers that read a workflow and its definition. Separate from workflow.ts, so that clients need not load
 * the schema. Pure functions.
 */
import { maxJobNameLength } from '../jobs/job-labels.ts';
import type { StepJobSpec, WorkflowDefinition, WorkflowStep } from './definition.ts';
import type { StepStatus, WorkflowStatus } from './workflow-status.ts';

interface Defined {
  spec: Partial<WorkflowDefinition> & { template?: string };
  status?: Pick<WorkflowStatus, 'templates'>;
}

/** Returns the definition that a workflow runs: its own, or its copy of the template that it names. */
export function definitionOf({ spec, status }: Defined): WorkflowDefinition {
  const copy = status?.templates?.find(({ name }) => name === spec.template);
  return { steps: [], ...copy?.spec, ...spec };
}

/** Returns the steps of a definition, followed by its exit handlers. */
export function stepsOf({ steps, onExit = [] }: WorkflowDefinition): WorkflowStep[] {
  return [...steps, ...onExit];
}

/** Returns the steps and exit handlers with their field paths. `path` is that of the definition. */
export function stepsIn(
  { steps = [], onExit = [] }: Partial<WorkflowDefinition>,
  path: string,
): { step: WorkflowStep; path: string }[] {
  return [
    ...steps.map((step, index) => ({ step, path: `${path}.steps[${index}]` })),
    ...onExit.map((step, index) => ({ step, path: `${path}.onExit[${index}]` })),
  ];
}

/** Returns the path under which errors name the fields of a template that an object uses. */
export function templatePath(name: string): string {
  return `workflowtemplate/${name}: spec`;
}

/** Returns the warning about a missing template. The CLI matches its text, because warnings have no reason code. */
export function templateNotFound(name: string): string {
  return `WorkflowTemplate "${name}" not found in this namespace`;
}

/** Returns the spec of the job that a step runs, or undefined for an approval or a sub-workflow. */
export function jobSpecOf(
  { jobTemplates }: Pick<WorkflowDefinition, 'jobTemplates'>,
  { job, jobTemplate }: WorkflowStep,
): StepJobSpec | undefined {
  return job ?? (jobTemplates && jobTemplate ? entryNamed(jobTemplates, jobTemplate)?.job : undefined);
}

const indexes = new WeakMap<object, ReadonlyMap<string, unknown>>();

/** Finds the first entry with the name in constant time. The list must not change after the first call. */
export function entryNamed<T extends { name: string }>(list: readonly T[], name: string): T | undefined {
  if (!indexes.has(list))
    indexes.set(list, new Map(list.map((entry) => [entry.name, entry] as const).reverse()));
  return indexes.get(list)?.get(name) as T | undefined;
}

export function isServiceStep(definition: WorkflowDefinition, step: WorkflowStep): boolean {
  return jobSpecOf(definition, step)?.type === 'Service';
}

/** Returns every job spec in a definition with its field path. `path` is that of the definition. */
export function jobSpecsIn(
  definition: Partial<WorkflowDefinition>,
  path: string,
): { spec: StepJobSpec; path: string }[] {
  const { jobTemplates = [] } = definition;
  return [
    ...jobTemplates.map(({ job }, index) => ({ spec: job, path: `${path}.jobTemplates[${index}].job` })),
    ...stepsIn(definition, path).flatMap(({ step, path: at }) =>
      step.job ? [{ spec: step.job, path: `${at}.job` }] : [],
    ),
  ];
}

export function isOver({ phase }: Pick<StepStatus, 'phase'>): boolean {
  return phase === 'Complete' || phase === 'Failed' || phase === 'Skipped';
}

/**
 * Returns whether a step counts as a failure: it failed without `allowFailure`, it was stopped, or it was skipped
 * for any reason but its own condition.
 */
export function isUnsuccessful({ allowFailure }: WorkflowStep, { phase, reason }: StepStatus): boolean {
  if (phase === 'Failed') return !allowFailure || reason === 'Stopped';
  return phase === 'Skipped' && reason !== 'ConditionNotMet';
}

export function isWorkflowFinished({ status }: { status: Pick<WorkflowStatus, 'phase'> }): boolean {
  return status.phase === 'Complete' || status.phase === 'Failed';
}

/** The limit leaves room for the shortest job name, `WORKFLOW-x`. */
export const maxWorkflowNameLength = maxJobNameLength - 2;

/**
 * Returns the name of the Job or sub-workflow that runs one attempt of a step. The Job of the first attempt is named
 * `WORKFLOW-STEP` if that fits. All other names end in a hash, so that they differ between steps and attempts.
 */
export function childNameOf(
  { metadata }: { metadata: { name: string } },
  step: Pick<WorkflowStep, 'name' | 'workflow'>,
  attempt = 0,
): string {
  const plain = `${metadata.name}-${step.name}`;
  if (attempt === 0 && !step.workflow && plain.length <= maxJobNameLength) return plain;
  const hash = shortHash(`${metadata.name}/${step.name}/${attempt}`);
  return `${plain.slice(0, maxWorkflowNameLength - hash.length - 1)}-${hash}`;
}

/** FNV-1a with 64 bits, cut to 8 characters. Browsers have no synchronous SHA-256. */
function shortHash(text: string): string {
  let hash = 0xcbf29ce484222325n;
  for (const character of text)
    hash = BigInt.asUintN(64, (hash ^ BigInt(character.charCodeAt(0))) * 0x100000001b3n);
  return hash.toString(36).padStart(8, '0').slice(-8);
}

/** The subresources of a Workflow that accept a POST. */
export const workflowActions = ['approval', 'retry', 'stop'] as const;
export type WorkflowAction = (typeof workflowActions)[number];

export function actionPath(
  { namespace = 'default', name }: { namespace?: string | undefined; name: string },
  action: WorkflowAction,
): string {
  const object = `${encodeURIComponent(namespace)}/workflows/${encodeURIComponent(name)}`;
  return `/apis/gantry.dev/v1/namespaces/${object}/${action}`;
}
