/** Evaluates the expressions of a run, after loading the outputs that they refer to. */
import { Workflow } from '../../api/kinds/resources.ts';
import { evaluateExpression, expressionErrorText, toCel } from '../../api/kinds/workflows/expressions.ts';
import { outputTypesOf, stepsReferencedBy } from '../../api/kinds/workflows/step-expressions.ts';
import type { Values } from '../../api/kinds/workflows/values.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { Run, RunStep } from './run.ts';
import type { Evaluate, StepContext } from './step-context.ts';
import { readOutputs } from './step-data.ts';
import { StepError } from './step-error.ts';

export type Context = Pick<StepContext, 'cache' | 'client' | 'clock' | 'events'>;

export function stepContext(
  { workflow, definition, steps }: Run,
  { step, status }: RunStep,
  context: Context,
): StepContext {
  return { ...context, workflow, definition, step, status, stepNamed: (name) => steps.get(name) };
}

/** Returns a function that can evaluate the expressions `sources`. */
export async function evaluatorFor(
  run: Run,
  sources: readonly string[],
  context: Context,
): Promise<Evaluate> {
  const steps: Record<string, unknown> = Object.create(null);
  const withoutOutputs: string[] = [];
  for (const [name, { readsOutputs }] of stepsReferencedBy(sources)) {
    const step = run.steps.get(name)!;
    const { phase } = step.status;
    const hasOutputs = readsOutputs && phase === 'Complete';
    if (readsOutputs && !hasOutputs) withoutOutputs.push(`step ${name} is ${phase} and has no outputs`);
    steps[name] = {
      phase,
      outputs: hasOutputs ? (step.outputs ??= await loadOutputs(run, step, context)) : {},
      ...(step.isService
        ? { address: `${step.childName}.${run.workflow.metadata.namespace}.task.cluster.local` }
        : {}),
    };
  }
  const variables =
    sources.length === 0 ? {} : { steps, parameters: parametersOf(run), workflow: factsOf(run) };
  return (source, field, perItem) => {
    try {
      return evaluateExpression(source, {
        ...variables,
        ...(perItem && { ...perItem, index: BigInt(perItem.index) }),
      });
    } catch (error) {
      throw new StepError(
        'InvalidExpression',
        [`${field}: ${expressionErrorText(error)}`, ...withoutOutputs].join('; '),
      );
    }
  };
}

function parametersOf({ definition: { parameters = [] }, workflow }: Run): Values {
  const given = workflow.spec.arguments ?? {};
  return Object.fromEntries(
    parameters.map(({ name, type, default: value }) => [
      name,
      toCel(Object.hasOwn(given, name) ? given[name] : value, { type }),
    ]),
  );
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

async function loadOutputs(run: Run, step: RunStep, context: Context): Promise<Values> {
  const values = step.step.workflow
    ? await subWorkflowOutputs(run, step, context)
    : await readOutputs(stepContext(run, step, context));
  const types = outputTypesOf(step.step);
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [name, toCel(value, types?.get(name))]),
  );
}

async function subWorkflowOutputs(
  { workflow }: Run,
  { childName: name }: RunStep,
  { client }: Context,
): Promise<Values> {
  try {
    return (
      (await client.get(Workflow, { namespace: workflow.metadata.namespace, name })).status.outputs ?? {}
    );
  } catch (error) {
    if (!hasReason(error, 'NotFound')) throw error;
    throw new StepError('OutputsLost', `workflow ${name} was deleted together with its outputs`);
  }
}
