/**
 * Defaults and validates a workflow definition. `path` is always the field path of the definition. The API server
 * runs `definitionCauses` at once, and then the slower checks in time slices (checks.ts).
 */
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { dnsLabelError, environmentNameError } from '../../meta/names.ts';
import { forbidden, objectNameCauses, requiredValue } from '../causes.ts';
import { defaultJob, jobWarnings, validateJob } from '../jobs/job.ts';
import type { Checks } from './checks.ts';
import {
  maxSteps,
  type NamedDefinition,
  type StepJobSpec,
  type WorkflowDefinition,
  type WorkflowStep,
} from './definition.ts';
import { expressionChecks, expressionSizeCauses } from './expression-rules.ts';
import { expandedJobBytes, maxRunBytes } from './run-size.ts';
import { placeholderWarnings, scriptProblem, scriptWarning } from './script-rules.ts';
import { dataChecks, storeCauses } from './step-data-rules.ts';
import { calledBy } from './step-expressions.ts';
import { argumentNameCauses, argumentProblem, unknownName, valueProblem } from './values.ts';
import { isServiceStep, jobSpecOf, jobSpecsIn, stepsIn, stepsOf, templatePath } from './workflow-state.ts';

export function defaultDefinition(definition: Partial<WorkflowDefinition>): void {
  for (const { spec } of jobSpecsIn(definition, '')) defaultJob({ spec });
}

export function definitionWarnings(definition: Partial<WorkflowDefinition>, path: string): string[] {
  const located = stepsIn(definition, path);
  const used = new Set(located.map(({ step }) => step.jobTemplate));
  return [
    ...located.flatMap(({ step, path: at }) => {
      const job = jobSpecOf(definition, step);
      const warning = job && scriptWarning(job, Object.keys(step.env ?? {}));
      return warning ? [`${at}.env: ${warning}`] : [];
    }),
    ...jobSpecsIn(definition, path).flatMap((job) => [
      ...jobWarnings(job.spec, job.path),
      ...placeholderWarnings(job.spec, job.path),
    ]),
    ...(definition.jobTemplates ?? []).flatMap(({ name }, index) =>
      used.has(name) ? [] : [`${path}.jobTemplates[${index}]: no step uses this job template`],
    ),
  ];
}

export function definitionCauses(definition: WorkflowDefinition, path: string): Cause[] {
  const { steps, onExit = [], jobTemplates = [], outputs = {} } = definition;
  const located = stepsIn(definition, path);
  return [
    ...parameterCauses(definition, path),
    ...duplicateCauses(jobTemplates.map(({ name }, index) => [name, `${path}.jobTemplates[${index}]`])),
    ...duplicateCauses(located.map(({ step, path: at }) => [step.name, at])),
    ...orderCauses(definition, steps, `${path}.steps`),
    ...orderCauses(definition, onExit, `${path}.onExit`),
    ...located.flatMap(({ step, path: at }) => stepCauses(definition, step, at)),
    ...onExit.flatMap(({ approval }, index) =>
      approval
        ? [forbidden(`${path}.onExit[${index}].approval`, 'an exit handler cannot wait for approval')]
        : [],
    ),
    ...jobSpecsIn(definition, path).flatMap((job) => jobCauses(job.spec, job.path)),
    ...Object.keys(outputs).flatMap((name) => causeIf(`${path}.outputs.${name}`, identifierError(name))),
    ...storeCauses(definition, `${path}.artifactStore`),
  ];
}

/** Yields the slower checks of a definition. Run them only if `definitionCauses` has found no errors. */
export function* definitionChecks(definition: WorkflowDefinition, path: string): Checks {
  const tooLarge = [...sizeCauses(definition, path), ...expressionSizeCauses(definition, path)];
  yield tooLarge;
  if (tooLarge.length > 0) return;
  for (const { step, path: at } of stepsIn(definition, path)) {
    const job = jobSpecOf(definition, step);
    yield causeIf(`${at}.env`, job && scriptProblem(job, Object.keys(step.env ?? {})));
  }
  yield* dataChecks(definition, path);
  yield* expressionChecks(definition, path);
}

function sizeCauses(definition: WorkflowDefinition, path: string): Cause[] {
  const count = stepsOf(definition).length;
  if (count > maxSteps)
    return causeIf(path, `has ${count} steps and exit handlers, but the limit is ${maxSteps}`);
  const mib = Math.ceil(expandedJobBytes(definition) / 1024 ** 2);
  return causeIf(
    `${path}.jobTemplates`,
    mib * 1024 ** 2 > maxRunBytes &&
      `the jobs of all steps would have ${mib} MiB, but the limit is ${maxRunBytes / 1024 ** 2} MiB; move large scripts and data into a ConfigMap or an image`,
  );
}

/** Checks the steps that call templates against those templates, once they are known. */
export function* callChecks(
  definition: WorkflowDefinition,
  path: string,
  templates: readonly NamedDefinition[],
): Checks {
  const calls = stepsIn(definition, path).filter(({ step }) => step.workflow);
  if (calls.length === 0) return;
  for (const { step, path: at } of calls) {
    const called = calledBy(step, templates);
    const given = step.workflow?.arguments ?? {};
    if (called) yield argumentNameCauses(called.parameters ?? [], given, `${at}.workflow.arguments`);
  }
  yield* expressionChecks(definition, path, templates);
}

/** Checks the calls in a definition, and those in each of the templates that it uses. */
export function* allCallChecks(
  definition: WorkflowDefinition,
  path: string,
  templates: readonly NamedDefinition[],
): Checks {
  yield* callChecks(definition, path, templates);
  for (const { name, spec } of templates) yield* callChecks(spec, templatePath(name), templates);
}

function identifierError(name: string): string | undefined {
  return /^[A-Za-z]\w*$/.test(name)
    ? undefined
    : 'the name must start with a letter and consist of letters, digits and underscores';
}

function parameterCauses({ parameters = [] }: WorkflowDefinition, path: string): Cause[] {
  return [
    ...duplicateCauses(parameters.map(({ name }, index) => [name, `${path}.parameters[${index}]`])),
    ...parameters.flatMap((parameter, index) => {
      const { name, type, default: value, enum: choices = [] } = parameter;
      const at = `${path}.parameters[${index}]`;
      return [
        ...causeIf(`${at}.name`, identifierError(name)),
        ...causeIf(`${at}.default`, value !== undefined && argumentProblem(parameter, value)),
        ...choices.flatMap((choice, place) => causeIf(`${at}.enum[${place}]`, valueProblem(type, choice))),
      ];
    }),
  ];
}

function duplicateCauses(entries: readonly [name: string, path: string][]): Cause[] {
  const first = new Map<string, string>();
  return entries.flatMap(([name, path]) => {
    const earlier = first.get(name);
    if (earlier === undefined) first.set(name, path);
    return causeIf(`${path}.name`, earlier !== undefined && `the name is already used by ${earlier}`);
  });
}

/** Limits the "did you mean" suggestions, because computing them for thousands of mistakes would take seconds. */
const maxSuggestions = 10;

/** Checks that a step depends only on steps listed before it, which rules out dependency cycles. */
function orderCauses(definition: WorkflowDefinition, steps: readonly WorkflowStep[], path: string): Cause[] {
  const places = new Map(steps.map(({ name }, index) => [name, index]));
  const awaited = new Set(steps.flatMap(({ after = [] }) => after));
  const names = [...places.keys()];
  let unknown = 0;
  const whyUnknown = (name: string): string => {
    if (++unknown > maxSuggestions) return `unknown step ${JSON.stringify(name)}`;
    return stepsOf(definition).some((step) => step.name === name)
      ? 'steps and exit handlers cannot depend on each other; exit handlers always run after all steps'
      : unknownName('step', name, names);
  };
  return steps.flatMap((step, index) => [
    ...(step.after ?? []).flatMap((name, place) => {
      const other = places.get(name);
      if (other !== undefined && other < index) return [];
      const problem =
        other === undefined
          ? whyUnknown(name)
          : 'is not an earlier step; a step may depend only on steps listed before it, which rules out cycles';
      return causeIf(`${path}[${index}].after[${place}]`, problem);
    }),
    ...causeIf(
      `${path}[${index}].${step.job ? 'job.type' : 'jobTemplate'}`,
      isServiceStep(definition, step) &&
        !awaited.has(step.name) &&
        'a Service job runs only while later steps need it; list this step in the `after` of another step, or use a Batch job',
    ),
  ]);
}

const actionFields = ['job', 'jobTemplate', 'approval', 'workflow'] as const;

function stepCauses(definition: WorkflowDefinition, step: WorkflowStep, at: string): Cause[] {
  const { name, when, after = [], jobTemplate, workflow } = step;
  const [action, extra] = actionFields.filter((field) => step[field] !== undefined);
  const rule = `a step needs exactly one of ${actionFields.join(', ')}`;
  const job = jobSpecOf(definition, step);
  return [
    ...causeIf(`${at}.name`, dnsLabelError(name)),
    ...(action ? [] : [requiredValue(`${at}.job`, rule)]),
    ...(extra ? [forbidden(`${at}.${extra}`, rule)] : []),
    ...causeIf(`${at}.when`, when === 'Failed' && after.length === 0 && 'requires `after`'),
    ...causeIf(
      `${at}.jobTemplate`,
      jobTemplate !== undefined && !job && 'is not the name of an entry in jobTemplates',
    ),
    ...(workflow ? objectNameCauses(workflow.template, `${at}.workflow.template`) : []),
    ...envCauses(step, `${at}.env`),
  ];
}

function envCauses(step: WorkflowStep, at: string): Cause[] {
  const names = Object.keys(step.env ?? {});
  if (names.length === 0) return [];
  if (step.approval || step.workflow) return [forbidden(at, 'only a step that runs a job has variables')];
  return names.flatMap((name) => causeIf(`${at}.${name}`, environmentNameError(name)));
}

function jobCauses(job: StepJobSpec, at: string): Cause[] {
  if (job.type === 'PerNode') return [{ field: `${at}.type`, message: 'must be Batch or Service' }];
  if (job.after)
    return [
      {
        field: `${at}.after`,
        message:
          "may not be set in the job of a step; list the earlier steps in the step's own `after` field",
      },
    ];
  if (job.ttlSecondsAfterFinished !== undefined)
    return [
      {
        field: `${at}.ttlSecondsAfterFinished`,
        message:
          "may not be set on a step, because a step whose job is deleted would run again; use the workflow's spec.ttlSecondsAfterFinished instead",
      },
    ];
  return validateJob({ spec: job }).map((cause) => ({ ...cause, field: cause.field.replace(/^spec/, at) }));
}
