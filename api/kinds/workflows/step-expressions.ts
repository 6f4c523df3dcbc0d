/** Lists the expressions of a step, what they refer to, and what the step offers to others. Pure functions. */
import type { NamedDefinition, WorkflowDefinition, WorkflowStep } from './definition.ts';
import { type Reference, referencesIn } from './expressions.ts';
import type { ValueType } from './values.ts';
import { entryNamed, isServiceStep, stepsOf } from './workflow-state.ts';

export interface StepExpression {
  source: string;
  /** The field path within the step, such as `env.DAY`. */
  field: string;
  /** The type that the result must have. If unset, it may have any. */
  result?: ValueType | undefined;
  /** Whether the expression may use `item` and `index`. */
  perItem?: boolean;
}

/** Returns all expressions of a step. `templates` has the known templates among those that steps may call. */
export function expressionsOf(
  step: WorkflowStep,
  templates: readonly NamedDefinition[] = [],
): StepExpression[] {
  const parameters = calledBy(step, templates)?.parameters ?? [];
  const perItem = step.forEach !== undefined;
  return [
    ...(step.if === undefined ? [] : [{ source: step.if, field: 'if', result: 'boolean' as const }]),
    ...Object.entries(step.env ?? {}).map(([name, source]) => ({ source, field: `env.${name}`, perItem })),
    ...(step.forEach === undefined
      ? []
      : [{ source: step.forEach, field: 'forEach', result: 'list' as const }]),
    ...(step.artifacts?.inputs ?? []).flatMap(({ step: producer, index }, position): StepExpression[] => [
      // Treat an input artifact as a reference to the step that produces it, so that the same ordering rules apply.
      { source: `steps[${JSON.stringify(producer)}].phase`, field: `artifacts.inputs[${position}].step` },
      ...(index === undefined
        ? []
        : [
            {
              source: index,
              field: `artifacts.inputs[${position}].index`,
              result: 'integer' as const,
              perItem,
            },
          ]),
    ]),
    ...Object.entries(step.workflow?.arguments ?? {}).map(([name, source]) => ({
      source,
      field: `workflow.arguments.${name}`,
      result: entryNamed(parameters, name)?.type,
    })),
  ];
}

/**
 * Returns the outputs of a step by name, each with its type if that is known. Returns undefined if the step
 * calls a template that is not among `templates`.
 */
export function outputTypesOf(
  step: WorkflowStep,
  templates: readonly NamedDefinition[] = [],
): ReadonlyMap<string, ValueType | undefined> | undefined {
  if (!step.workflow)
    return new Map(step.outputs?.map(({ name, type }) => [name, step.forEach === undefined ? type : 'list']));
  const called = calledBy(step, templates);
  return called && new Map(Object.keys(called.outputs ?? {}).map((name) => [name, undefined]));
}

export function calledBy(
  { workflow }: WorkflowStep,
  templates: readonly NamedDefinition[],
): WorkflowDefinition | undefined {
  return workflow && templates.find(({ name }) => name === workflow.template)?.spec;
}

/** Returns the steps among the references, and for each whether its outputs are read. */
export function stepsAmong(references: readonly Reference[]): Map<string, { readsOutputs: boolean }> {
  const found = new Map<string, { readsOutputs: boolean }>();
  for (const { path } of references) {
    const [root, name, field = 'outputs'] = path;
    if (root !== 'steps' || name === undefined) continue;
    found.set(name, { readsOutputs: field === 'outputs' || (found.get(name)?.readsOutputs ?? false) });
  }
  return found;
}

/**
 * Returns, for each service step, the steps that need it: those that list it in `after` or refer to it in an
 * expression. Exit handlers run after the services in `steps` have stopped, so they need none of those.
 */
export function serviceUsers(definition: WorkflowDefinition): Map<string, Set<string>> {
  const services = stepsOf(definition).filter((step) => isServiceStep(definition, step));
  const users = new Map(services.map(({ name }) => [name, new Set<string>()]));
  if (services.length === 0) return users;
  for (const section of [definition.steps, definition.onExit ?? []]) {
    const names = new Set(section.map(({ name }) => name));
    for (const step of section) {
      const referenced = stepsAmong(
        expressionsOf(step).flatMap(({ source }) => (source.includes('steps') ? referencesIn(source) : [])),
      );
      for (const name of new Set([...(step.after ?? []), ...referenced.keys()]))
        if (names.has(name)) users.get(name)?.add(step.name);
    }
  }
  return users;
}
