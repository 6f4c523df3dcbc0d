/**
 * Checks the expressions of a workflow definition before it is stored: their syntax, their references to
 * parameters, steps and outputs, and their types.
 */

import { firstLineOf } from '../../../lib/errors.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import type { Checks } from './checks.ts';
import type { NamedDefinition, WorkflowDefinition, WorkflowStep } from './definition.ts';
import {
  compileExpression,
  isAssignable,
  type Reference,
  resultType,
  type TypedPrefix,
} from './expressions.ts';
import { calledBy, expressionsOf, outputTypesOf, type StepExpression } from './step-expressions.ts';
import { unknownName, type ValueType } from './values.ts';
import { entryNamed, isServiceStep, stepsIn, stepsOf } from './workflow-state.ts';

/** What one expression may refer to. */
interface Scope {
  definition: WorkflowDefinition;
  templates: readonly NamedDefinition[];
  steps: ReadonlyMap<string, { step: WorkflowStep; index: number }>;
  /** Bit N is set if step N has always finished, or become ready, before the expression is evaluated. */
  predecessors: bigint;
  isExitHandler: boolean;
}

const maxExpressions = 30_000;
const maxExpressionCharacters = 512 * 1024;

/** Limits the number and length of a definition's expressions, and so the time to check it and to load a run. */
export function expressionSizeCauses(definition: WorkflowDefinition, path: string): Cause[] {
  const sources = [
    ...stepsOf(definition).flatMap((step) => expressionsOf(step).map(({ source }) => source)),
    ...Object.values(definition.outputs ?? {}),
  ];
  const characters = sources.reduce((sum, source) => sum + source.length, 0);
  return causeIf(
    path,
    (sources.length > maxExpressions || characters > maxExpressionCharacters) &&
      `has ${sources.length} expressions with ${characters} characters, but the limits are ${maxExpressions} and ${maxExpressionCharacters}; use forEach for similar steps, and the job's own env for constant variables`,
  );
}

/** Checks every expression of a definition. `templates` has the known templates among those that steps call. */
export function* expressionChecks(
  definition: WorkflowDefinition,
  path: string,
  templates: readonly NamedDefinition[] = [],
): Checks {
  const steps = new Map(stepsOf(definition).map((step, index) => [step.name, { step, index }]));
  const allSteps = (1n << BigInt(definition.steps.length)) - 1n;
  const withPredecessors = new Map<string, bigint>();
  const whole: Scope = { definition, templates, steps, predecessors: allSteps, isExitHandler: false };
  for (const [index, { step, path: at }] of stepsIn(definition, path).entries()) {
    const isExitHandler = index >= definition.steps.length;
    let predecessors = isExitHandler ? allSteps : 0n;
    for (const name of step.after ?? []) predecessors |= withPredecessors.get(name) ?? 0n;
    withPredecessors.set(step.name, predecessors | (1n << BigInt(index)));
    const scope = { ...whole, predecessors, isExitHandler };
    yield [];
    for (const expression of expressionsOf(step, templates))
      yield causeIf(`${at}.${expression.field}`, problemOf(expression, scope));
  }
  for (const [field, source] of Object.entries(definition.outputs ?? {}))
    yield causeIf(`${path}.outputs.${field}`, problemOf({ field, source }, whole));
}

function problemOf({ source, result, perItem = false }: StepExpression, scope: Scope): string | undefined {
  try {
    const expression = compileExpression(source, perItem);
    const types = new Map(expression.references.map((one) => [one, resolve(one, scope)]));
    const type = resultType(expression, (reference) => types.get(reference));
    if (type.startsWith('optional')) return 'evaluates to an optional value; add orValue()';
    if (result === undefined || isAssignable(type, result)) return undefined;
    return `must evaluate to a value of type ${result}, not ${type}`;
  } catch (error) {
    const text = firstLineOf(error);
    return `${text}${adviceFor(source, text, scope)}`;
  }
}

function adviceFor(source: string, error: string, { steps }: Scope): string {
  const [, name = ''] = /\bsteps\.(\w{1,63}(?:-\w+)+)/.exec(source) ?? [];
  if (steps.has(name)) return `; write steps["${name}"], because CEL reads a dash as a minus sign`;
  if (/\{\{|\$[({]/.test(source)) return '; write a CEL expression without braces, such as parameters.day';
  const isPlainText = !/["'[{(]|\b(parameters|steps|workflow|item|index)\b/.test(source);
  return isPlainText || error.startsWith('Unknown variable')
    ? `; the variables are parameters, steps and workflow, and literal text needs quotes of its own, as in "'text'"`
    : '';
}

/** Returns the type of a reference, if it is known. Throws an Error if the reference is invalid. */
function resolve({ path: [root, name, ...fields] }: Reference, scope: Scope): TypedPrefix | undefined {
  if (root === 'steps') return resolveStep(name, fields, scope);
  if (name === undefined) return undefined;
  if (root === 'parameters') return { type: parameterType(name, scope), length: 2 };
  const types = workflowFields(scope);
  const type = types.get(name);
  if (type) return { type, length: 2 };
  if (exitHandlerFields.has(name))
    throw new Error(`workflow.${name} is available only in exit handlers (onExit)`);
  throw new Error(unknownName('workflow field', name, [...types.keys()]));
}

function parameterType(name: string, { definition: { parameters = [] } }: Scope): ValueType {
  const parameter = entryNamed(parameters, name);
  if (parameter) return parameter.type;
  const known = parameters.map((one) => one.name);
  throw new Error(unknownName('parameter', name, known));
}

const exitHandlerFields = new Map<string, ValueType>([
  ['phase', 'string'],
  ['failedSteps', 'list'],
]);

function workflowFields({ isExitHandler }: Scope): Map<string, ValueType> {
  const always = ['name', 'namespace', 'uid', 'creationTimestamp'].map((name) => [name, 'string'] as const);
  return new Map([...always, ...(isExitHandler ? exitHandlerFields : [])]);
}

function resolveStep(
  name: string | undefined,
  [field, output]: string[],
  scope: Scope,
): TypedPrefix | undefined {
  if (name === undefined) throw new Error('steps must be followed by the name of a step, as in steps.train');
  const found = scope.steps.get(name);
  if (!found) throw new Error(unknownName('step', name, [...scope.steps.keys()]));
  if (((scope.predecessors >> BigInt(found.index)) & 1n) === 0n)
    throw new Error(
      `step "${name}" may not have finished when this expression is evaluated; a step may refer only to steps that it reaches through \`after\``,
    );
  if (field === undefined) return undefined;
  const fields = ['phase', 'outputs', ...(isServiceStep(scope.definition, found.step) ? ['address'] : [])];
  if (!fields.includes(field)) throw new Error(`step "${name}": ${unknownName('field', field, fields)}`);
  if (field !== 'outputs') return { type: 'string', length: 3 };
  if (output !== undefined && Object.hasOwn(calledBy(found.step, scope.templates)?.outputs ?? {}, output))
    return undefined;
  const outputs = outputTypesOf(found.step, scope.templates);
  if (output === undefined || !outputs) return undefined;
  if (!outputs.has(output))
    throw new Error(`step "${name}": ${unknownName('output', output, [...outputs.keys()])}`);
  const type = outputs.get(output);
  return type && { type, length: 4 };
}
