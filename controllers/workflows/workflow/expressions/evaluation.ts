/**
 * Evaluates a group of expressions, such as the variables of a step for all its items, within one budget. A request
 * and its result are plain data, so that another process can do the work (evaluation-process.ts). Pure functions.
 */
import { CelBudget, type CelLimits, maxCost } from '../../../../api/kinds/custom/cel-budget.ts';
import { mapOf } from '../../../../api/kinds/custom/cel-extension.ts';
import type { CelProgram } from '../../../../api/kinds/custom/cel-program.ts';
import { outputValue } from '../../../../api/kinds/tasks/output-values.ts';
import type { Output } from '../../../../api/kinds/tasks/task-outputs.ts';
import { jsonText, plainValue, toCel } from '../../../../api/kinds/workflows/expression-values.ts';
import { compileExpression } from '../../../../api/kinds/workflows/expressions.ts';
import type { Values, ValueType } from '../../../../api/kinds/workflows/values.ts';
import { firstLineOf } from '../../../../lib/errors.ts';

/** An expression, and the name of its field for error messages. */
export interface FieldExpression {
  field: string;
  source: string;
}

export interface ExpressionGroup {
  expressions: readonly FieldExpression[];
  /** An expression for a list. If set, the other expressions are evaluated for each item. */
  forEach?: string | undefined;
}

export interface StepFacts {
  name: string;
  /** The fields besides `outputs`. */
  fields: Values;
  /** The outputs of a sub-workflow, as JSON. */
  outputs?: string;
  /** The results of a job: one `ItemResult` as JSON for each item. */
  results?: { declared: readonly Output[]; isFanOut: boolean; texts: readonly string[] };
}

export interface EvaluationRequest extends ExpressionGroup {
  parameters: readonly { name: string; type: ValueType; json: string }[];
  steps: readonly StepFacts[];
  workflow: Values;
}

/** A row is a JSON list with the value of each expression. There is one row per `forEach` item, or a single row. */
export type EvaluationResult = { cost: number } & (
  | { rows: string[] }
  | { problem: string; isTooCostly: boolean }
);

/** The number of evaluation steps that one group may take: a few seconds. */
export const maxGroupCost = 3 * maxCost;
/** The maximum of a job's `completions`. */
export const maxItems = 100_000;
/** A longer row would not fit into any API object. */
const maxRowCharacters = 2 * 1024 ** 2;
const maxTotalCharacters = 32 * 1024 ** 2;
const charactersPerStep = 10;

export function evaluateRequest(
  request: EvaluationRequest,
  limits: CelLimits = { maxSteps: maxGroupCost },
): EvaluationResult {
  const evaluation = new Evaluation(request, new CelBudget(limits));
  const { budget } = evaluation;
  try {
    return { rows: evaluation.rows(), cost: budget.spent };
  } catch (error) {
    const isTooCostly = budget.isExceeded;
    const text = isTooCostly ? costProblem('too much computation') : firstLineOf(error).slice(0, 1000);
    return {
      problem: `${evaluation.place}: ${text}`,
      isTooCostly,
      cost: Math.min(budget.spent, maxGroupCost),
    };
  }
}

/** Returns the result for a request that had to be stopped. `need` is, for example, "more than 30 seconds". */
export function tooCostly(need: string): EvaluationResult {
  return { problem: costProblem(need), isTooCostly: true, cost: maxGroupCost };
}

function costProblem(need: string): string {
  return `the expressions need ${need}; compute the value in a step, and pass it as an output`;
}

class Evaluation {
  readonly budget: CelBudget;
  readonly #request: EvaluationRequest;
  readonly #programs = new Map<string, CelProgram>();
  #field = 'the results of earlier steps';
  #index: number | undefined;
  #characters = 0;

  constructor(request: EvaluationRequest, budget: CelBudget) {
    this.#request = request;
    this.budget = budget;
  }

  /** The item and the field that were evaluated last. */
  get place(): string {
    return this.#index === undefined ? this.#field : `item ${this.#index}: ${this.#field}`;
  }

  rows(): string[] {
    const { forEach } = this.#request;
    const variables = variablesOf(this.#request);
    if (forEach === undefined) return [this.#row(variables)];
    const items = this.#value({ field: 'forEach', source: forEach }, variables, maxTotalCharacters);
    if (!Array.isArray(items))
      throw new Error(`must yield a list, but yields ${jsonText(items).slice(0, 60)}`);
    if (items.length > maxItems) throw new Error(`yields ${items.length} items; the limit is ${maxItems}`);
    return items.map((item, index) => {
      this.#index = index;
      return this.#row(Object.assign(variables, { item, index: BigInt(index) }));
    });
  }

  #row(variables: Values): string {
    let characters = 0;
    const texts = this.#request.expressions.map((expression) => {
      const text = jsonText(this.#value(expression, variables, maxRowCharacters));
      this.budget.spend(text.length / charactersPerStep);
      characters += text.length;
      this.#characters += text.length + 1;
      if (characters > maxRowCharacters || this.#characters > maxTotalCharacters)
        throw new Error(
          'the values may have 2 MiB for one item and 32 MiB for all; pass large data as artifacts',
        );
      return text;
    });
    return `[${texts.join(',')}]`;
  }

  #value({ field, source }: FieldExpression, variables: Values, maxCharacters: number): unknown {
    this.#field = field;
    const program = this.#programs.get(source) ?? compileExpression(source, true).program;
    this.#programs.set(source, program);
    return plainValue(program.run(variables, this.budget), this.budget, maxCharacters);
  }
}

function variablesOf({ parameters, steps, workflow }: EvaluationRequest): Values {
  return {
    workflow,
    parameters: mapOf(parameters.map(({ name, type, json }) => [name, toCel(JSON.parse(json), type)])),
    steps: mapOf(steps.map((step) => [step.name, { ...step.fields, outputs: outputsOf(step) }])),
  };
}

function outputsOf({ outputs = '{}', results }: StepFacts): unknown {
  if (!results) return toCel(JSON.parse(outputs));
  const items = results.texts.map((text): Record<string, string> => JSON.parse(text).outputs);
  return mapOf(
    results.declared.map(({ name, type }) => {
      const values = items.map((texts) => toCel(outputValue(texts[name] ?? '', type), type));
      return [name, results.isFanOut ? values : values[0]];
    }),
  );
}
