/** The data that flows into and out of the job of a step. Each function may be called again after a crash. */
import { formatRanges } from '../../api/kinds/jobs/index-ranges.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { type Job, Task } from '../../api/kinds/resources.ts';
import { invalidOutputReason, outputValue } from '../../api/kinds/tasks/output-values.ts';
import type { StepJobSpec, WorkflowStep } from '../../api/kinds/workflows/definition.ts';
import type { Values } from '../../api/kinds/workflows/values.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import type { ObjectMeta } from '../../api/meta/object-meta.ts';
import type { Entries } from '../config-map-chunks.ts';
import { attemptsDirectory, withArtifacts } from './data/artifact-volumes.ts';
import { readCache, writeCache } from './data/step-cache.ts';
import { inputsOf, listFiles, type StepInputs } from './data/step-inputs.ts';
import { gatherResults, loadResults, succeededItems } from './data/step-results.ts';
import { digestOf, loadEntries, storeEntries } from './data/stored-entries.ts';
import type { StepChange } from './decide.ts';
import { withVariables } from './job-variables.ts';
import type { StartContext, StepContext } from './step-context.ts';

export interface JobDraft {
  metadata: ObjectMeta;
  /** Shared with the definition, so it must not be modified. */
  spec: StepJobSpec;
}

/** Annotation on the job of a step with `cache`: the digest of everything that determines the step's result. */
const inputsAnnotation = 'gantry.dev/step-inputs';

/** Returns the job to create, or the change that completes the step without a job. Throws StepError. */
export async function prepareJob(
  { metadata, spec }: JobDraft,
  context: StartContext,
): Promise<{ job: JobDraft } | { status: StepChange }> {
  const { definition, step, status } = context;
  const inputs = await inputsOf(context);
  if (inputs.variables.length === 0) return { status: {} };
  if (!step.cache) return { job: { metadata, spec: await specWith(inputs, spec, context) } };
  const store = step.artifacts && definition.artifactStore;
  const isFanOut = step.forEach !== undefined;
  const paths = step.artifacts?.outputs;
  const { variables, artifacts, lines } = inputs;
  const digest = digestOf({
    spec,
    isFanOut,
    outputs: step.outputs,
    paths,
    store,
    variables,
    artifacts,
    lines,
  });
  // A user who retries a step wants it to run.
  const cached = status.attempt ? undefined : await readCache(digest, context);
  if (cached) return { status: { cached: true, ...(await storeResults(cached, context)) } };
  const annotations = { ...metadata.annotations, [inputsAnnotation]: digest };
  return { job: { metadata: { ...metadata, annotations }, spec: await specWith(inputs, spec, context) } };
}

async function specWith(
  inputs: StepInputs,
  written: StepJobSpec,
  context: StepContext,
): Promise<StepJobSpec> {
  const { definition, step } = context;
  const spec = { ...written, ...(hasResult(step) ? { outputs: step.outputs ?? [] } : {}) };
  if (step.artifacts && definition.artifactStore)
    spec.template = withArtifacts(spec.template, {
      store: definition.artifactStore,
      inputs: inputs.artifacts,
      lists: await storeEntries(listFiles(inputs.lines), 'inputs', context),
      hasCachedInput: inputs.hasCachedInput,
      outputs: step.artifacts.outputs ?? [],
      directory: attemptsDirectory(context),
    });
  if (step.forEach === undefined) return withVariables(spec, inputs.variables[0] ?? {});
  return { ...spec, ...(await fanOutFields(inputs, context)) };
}

/** The status of a step that is resumed still has the results of the items that succeeded. */
async function fanOutFields({ variables }: StepInputs, context: StepContext): Promise<Partial<StepJobSpec>> {
  const entries = variables.map((each, index) => [String(index), JSON.stringify(each)] as const);
  const done = await loadEntries(context.status.results ?? [], context);
  return {
    completions: variables.length,
    completionMode: 'Indexed',
    indexEnv: { configMapNames: await storeEntries(entries, 'items', context) },
    ...(done.length > 0 ? { skipIndexes: formatRanges(new Set(done.map(([index]) => Number(index)))) } : {}),
  };
}

/** Returns additions to the status of a step whose batch job has ended, with any result. Throws StepError. */
export async function finishJob(job: Job, context: StepContext): Promise<StepChange> {
  const { step } = context;
  if (!isConditionTrue(job.status.conditions, 'Complete')) {
    const done = step.forEach === undefined ? [] : [...(await succeededItems(job, context))];
    return { ...(await storeResults(done, context)), ...(await failureDetails(job, context)) };
  }
  const results = hasResult(step) ? await gatherResults(job, context) : [];
  const change = await storeResults(results, context);
  const digest = job.metadata.annotations?.[inputsAnnotation];
  if (digest !== undefined) await writeCache(digest, results, context);
  return change;
}

/** Returns the outputs of a step that ran a job and is complete. */
export async function readOutputs(context: StepContext): Promise<Values> {
  const { step, status } = context;
  if (!step.outputs?.length) return {};
  const results = await loadResults(status.results ?? [], context);
  return Object.fromEntries(
    step.outputs.map(({ name, type }) => {
      const values = results.map(({ outputs }) => outputValue(outputs[name] ?? '', type));
      return [name, step.forEach === undefined ? values[0] : values];
    }),
  );
}

function hasResult({ outputs, artifacts }: WorkflowStep): boolean {
  return Boolean(outputs?.length || artifacts?.outputs?.length);
}

async function storeResults(results: Entries, context: StepContext): Promise<StepChange> {
  return results.length === 0 ? {} : { results: await storeEntries(results, 'result', context) };
}

/** A job only counts its failed tasks. Among many items and added containers, the user needs to know which failed. */
async function failureDetails({ metadata, status }: Job, { step, client }: StepContext): Promise<StepChange> {
  const failed = conditionOf(status.conditions, 'Failed');
  if (!failed || (step.forEach === undefined && !step.artifacts)) return {};
  const { items } = await client.list(Task, {
    namespace: metadata.namespace,
    labelSelector: `${jobNameLabel}=${metadata.name}`,
    fieldSelector: 'status.phase=Failed',
  });
  const task = items.findLast((each) => each.status.message && each.status.reason !== invalidOutputReason);
  if (!task || failed.reason === invalidOutputReason) return {};
  // The message may be the end of a log, whose last lines say the most.
  const reason = task.status.message?.trim().replace(/\s+/g, ' ').slice(-300);
  return { message: `${failed.message} Task ${task.metadata.name}: ${reason}` };
}
