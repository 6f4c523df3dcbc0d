/**
 * Evaluates the expressions of a run, after loading what they refer to. Cheap expressions are evaluated at once.
 * All others go to the evaluator that the namespaces share, and count against the budget of the run.
 */
import { Workflow } from '../../../../api/kinds/resources.ts';
import { type Reference, referencesIn } from '../../../../api/kinds/workflows/expressions.ts';
import { stepsAmong } from '../../../../api/kinds/workflows/step-expressions.ts';
import type { Values } from '../../../../api/kinds/workflows/values.ts';
import { hasReason } from '../../../../api/meta/api-error.ts';
import { mapInSlices } from '../../../../lib/in-turns.ts';
import { loadResultTexts } from '../data/step-results.ts';
import type { Run, RunStep } from '../run.ts';
import type { Context } from '../step-context.ts';
import { StepError } from '../step-error.ts';
import {
  type EvaluationRequest,
  type EvaluationResult,
  type ExpressionGroup,
  evaluateRequest,
  maxGroupCost,
  type StepFacts,
} from './evaluation.ts';
import { EvaluatorBusy } from './shared-evaluator.ts';

const cheap = { maxSteps: 50_000, maxMs: 50, inputCharacters: 64 * 1024, sourceCharacters: 10_000 };
const maxRunCost = 20 * maxGroupCost;
const maxInputCharacters = 64 * 1024 ** 2;
const inputCharactersPerStep = 10;

/**
 * Returns the rows of an `EvaluationResult`. `key` identifies the group within the run. Throws StepError, and
 * EvaluatorBusy if the caller should try again later.
 */
export async function evaluateGroup(
  run: Run,
  { key, ...group }: ExpressionGroup & { key: string },
  context: Context,
): Promise<string[]> {
  const { expressions, forEach } = group;
  const sources = [...expressions.map(({ source }) => source), ...(forEach === undefined ? [] : [forEach])];
  if (sources.length === 0) return ['[]'];
  const { namespace = '' } = run.workflow.metadata;
  const isExpensive = run.expressionCosts.has(key);
  if (isExpensive && context.evaluator.isBusyFor(namespace)) throw new EvaluatorBusy();
  const references = (await mapInSlices(sources, referencesIn)).flat();
  const request: EvaluationRequest = {
    ...group,
    parameters: parametersOf(run, references),
    steps: await stepsOf(run, references, context),
    workflow: factsOf(run),
  };
  const first = !isExpensive && looksCheap(request, sources) ? evaluateRequest(request, cheap) : undefined;
  const isSettled = first && !('problem' in first && first.isTooCostly);
  const result = isSettled ? first : await evaluateExpensive(run, { key, request }, context);
  if ('rows' in result) return result.rows;
  const withoutOutputs = [...stepsAmong(references)].flatMap(([name, { readsOutputs }]) => {
    const phase = run.steps.get(name)?.status.phase;
    return readsOutputs && phase !== 'Complete' ? [`step ${name} is ${phase} and has no outputs`] : [];
  });
  if (result.isTooCostly) throw new StepError('ExpressionTooCostly', result.problem);
  throw new StepError('InvalidExpression', [result.problem, ...withoutOutputs].join('; '));
}

/** Returns the values of expressions by name. `path` is the field that holds them. Throws as `evaluateGroup` does. */
export async function evaluateNamed(
  run: Run,
  { key, path, sources }: { key: string; path: string; sources: Readonly<Record<string, string>> },
  context: Context,
): Promise<Values> {
  const named = Object.entries(sources);
  const expressions = named.map(([name, source]) => ({ field: `${path}.${name}`, source }));
  const [row = '[]'] = await evaluateGroup(run, { key, expressions }, context);
  const values: unknown[] = JSON.parse(row);
  return Object.fromEntries(named.map(([name], position) => [name, values[position]]));
}

/**
 * Returns whether the request is small enough to evaluate in this process. A request with a regular expression
 * never qualifies, because the cost budget cannot interrupt the compilation of the pattern.
 */
function looksCheap(request: EvaluationRequest, sources: readonly string[]): boolean {
  return (
    inputCharacters(request) <= cheap.inputCharacters &&
    lengthOf(sources) <= cheap.sourceCharacters &&
    !sources.some((source) => /\b(matches\w*|find|findAll)\s*(\(|\/\/)/.test(source))
  );
}

async function evaluateExpensive(
  run: Run,
  { key, request }: { key: string; request: EvaluationRequest },
  { evaluator }: Context,
): Promise<EvaluationResult> {
  const characters = inputCharacters(request);
  if (characters > maxInputCharacters)
    throw new StepError(
      'ExpressionTooCostly',
      `the expressions read results of ${Math.ceil(characters / 1024 ** 2)} MiB, but the limit is ${maxInputCharacters / 1024 ** 2} MiB; pass large data as artifacts`,
    );
  // Reset the group's cost, so that it counts only once if it is evaluated again after a failure to create its job.
  run.expressionCosts.set(key, 0);
  if ([...run.expressionCosts.values()].reduce((sum, cost) => sum + cost, 0) >= maxRunCost)
    throw new StepError(
      'ExpressionTooCostly',
      "the expressions of earlier steps have used up the workflow's budget of computation; compute values in steps, and pass them as outputs",
    );
  const result = await evaluator.evaluate(run.workflow.metadata.namespace ?? '', request);
  run.expressionCosts.set(key, result.cost + characters / inputCharactersPerStep);
  return result;
}

const lengthOf = (texts: readonly string[]): number => texts.reduce((sum, text) => sum + text.length, 0);

function inputCharacters({ parameters, steps }: EvaluationRequest): number {
  return steps.reduce(
    (sum, { outputs = '', results }) => sum + outputs.length + lengthOf(results?.texts ?? []),
    lengthOf(parameters.map(({ json }) => json)),
  );
}

function parametersOf(
  { definition: { parameters = [] }, workflow }: Run,
  references: readonly Reference[],
): EvaluationRequest['parameters'] {
  // An expression that uses `parameters` as a whole has a reference without a name.
  const names = new Set(references.flatMap(({ path }) => (path[0] === 'parameters' ? [path[1]] : [])));
  const given = workflow.spec.arguments ?? {};
  return parameters
    .filter(({ name }) => names.has(name) || names.has(undefined))
    .map(({ name, type, default: value }) => ({
      name,
      type,
      json: JSON.stringify(Object.hasOwn(given, name) ? given[name] : value),
    }));
}

function factsOf({ workflow, conclusion, steps }: Run): Values {
  const { name, namespace, uid, creationTimestamp } = workflow.metadata;
  const facts = { name, namespace, uid, creationTimestamp };
  if (!conclusion) return facts;
  const failed = [...steps.values()].filter(
    ({ isExitHandler, status }) => !isExitHandler && status.phase === 'Failed',
  );
  return {
    ...facts,
    phase: conclusion.failure ? 'Failed' : 'Complete',
    failedSteps: failed.map(({ step }) => step.name),
  };
}

async function stepsOf(run: Run, references: readonly Reference[], context: Context): Promise<StepFacts[]> {
  const facts: StepFacts[] = [];
  for (const [name, { readsOutputs }] of stepsAmong(references)) {
    const step = run.steps.get(name)!;
    const { phase } = step.status;
    const address = `${step.childName}.${run.workflow.metadata.namespace}.task.cluster.local`;
    const outputs = readsOutputs && phase === 'Complete' ? await outputsOf(run, step, context) : {};
    facts.push({ name, fields: step.isService ? { phase, address } : { phase }, ...outputs });
  }
  return facts;
}

async function outputsOf(
  run: Run,
  runStep: RunStep,
  context: Context,
): Promise<Pick<StepFacts, 'outputs' | 'results'>> {
  const { step, status } = runStep;
  if (step.workflow)
    return { outputs: (runStep.outputs ??= await subWorkflowOutputs(run, runStep, context)) };
  if (!step.outputs?.length) return {};
  const texts = await loadResultTexts(status.results ?? [], { ...context, workflow: run.workflow });
  return { results: { declared: step.outputs, isFanOut: step.forEach !== undefined, texts } };
}

async function subWorkflowOutputs(
  { workflow }: Run,
  { childName: name }: RunStep,
  { client }: Context,
): Promise<string> {
  try {
    const { status } = await client.get(Workflow, { namespace: workflow.metadata.namespace, name });
    return JSON.stringify(status.outputs ?? {});
  } catch (error) {
    if (!hasReason(error, 'NotFound')) throw error;
    throw new StepError('OutputsLost', `workflow ${name} was deleted together with its outputs`);
  }
}
