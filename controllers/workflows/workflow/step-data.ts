/** Prepares the inputs of a step's job, and stores its results. Each function may be called again after a crash. */
import { formatRanges } from '../../../api/kinds/jobs/index-ranges.ts';
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { Job, Task } from '../../../api/kinds/resources.ts';
import { invalidOutputReason } from '../../../api/kinds/tasks/output-values.ts';
import type { StepJobSpec, WorkflowStep } from '../../../api/kinds/workflows/definition.ts';
import { jsonBytes } from '../../../api/kinds/workflows/run-size.ts';
import { conditionOf, isConditionTrue } from '../../../api/meta/conditions.ts';
import type { ObjectMeta } from '../../../api/meta/object-meta.ts';
import { mapInSlices } from '../../../lib/in-turns.ts';
import type { Entries } from '../../toolkit/config-map-chunks.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { stepDirectory, withArtifacts } from './data/artifact-volumes.ts';
import { type CachedResult, deleteEntry, readCache, writeCache } from './data/step-cache.ts';
import { inputsOf, listFiles, type StepInputs, type Variables } from './data/step-inputs.ts';
import { gatherResults, type ItemResult, succeededItems } from './data/step-results.ts';
import { scriptJob } from './data/store-access.ts';
import { digestOf, digestOfEntries, loadEntries, storeEntries } from './data/stored-entries.ts';
import type { StepChange } from './decide.ts';
import { requireRoomInContainers, withVariables } from './job-variables.ts';
import type { StartContext, StepContext } from './step-context.ts';
import { StepError } from './step-error.ts';

export interface JobDraft {
  metadata: ObjectMeta;
  /** The spec of the step's job. This object is part of the workflow's definition, so it must not be modified. */
  spec: StepJobSpec;
}

/** Annotation on Job, set by the workflow controller. The digest of the inputs of a step with `cache`. */
const inputsAnnotation = 'gantry.dev/step-inputs';
/** Annotation on Job, set by the workflow controller. The UID of the cache entry whose artifacts the job checks. */
const checkAnnotation = 'gantry.dev/checks-cache-entry';

/**
 * Returns the job to create, or no job if the step is complete without one. The caller must store the change to the
 * step's status before it creates the job. Throws StepError.
 */
export async function prepareJob(
  { metadata, spec }: JobDraft,
  context: StartContext,
): Promise<{ job?: JobDraft; status?: StepChange }> {
  const { step, status } = context;
  const inputs = await inputsOf(context);
  if (inputs.variables.length === 0) return {};
  if (step.forEach !== undefined) requireRoomForTasks(spec, inputs.variables.length);
  if (!step.cache) return { job: { metadata, spec: await specWith(inputs, spec, context) } };
  const digest = await cacheKey(spec, inputs, context);
  const annotated = (more = {}): ObjectMeta => ({
    ...metadata,
    annotations: { ...metadata.annotations, [inputsAnnotation]: digest, ...more },
  });
  // Ignore the step cache on a retry, because the user wants the step to run again.
  const cached = status.attempt ? undefined : await readCache(digest, context);
  if (!cached) return { job: { metadata: annotated(), spec: await specWith(inputs, spec, context) } };
  if (cached.directory === undefined) return { status: await reuse(cached, context) };
  return {
    job: {
      metadata: annotated({ [checkAnnotation]: cached.entry.metadata.uid }),
      spec: await checkJobSpec(cached, spec, context),
    },
    status: { reusedArtifacts: cached.directory },
  };
}

/** Limits the total size of a fan-out's tasks. Each copies the template, and every component caches all tasks. */
const maxTaskBytes = 512 * 1024 ** 2;

function requireRoomForTasks({ template }: StepJobSpec, items: number): void {
  const mib = Math.ceil((items * jsonBytes(template)) / 1024 ** 2);
  if (mib * 1024 ** 2 > maxTaskBytes)
    throw new StepError(
      'InvalidJob',
      `the tasks of ${items} items would have ${mib} MiB, but the limit is ${maxTaskBytes / 1024 ** 2} MiB; move large scripts and data into a ConfigMap or an image`,
    );
}

async function cacheKey(
  spec: StepJobSpec,
  { variables, artifacts, lines }: StepInputs,
  { definition, step }: StepContext,
): Promise<string> {
  return digestOf({
    spec,
    inputs: {
      variables:
        step.forEach === undefined ? [firstOf(variables)] : await digestOfEntries(byIndex(variables)),
      artifacts,
      lines: lines.length === 0 ? [] : await digestOfEntries(listFiles(lines)),
    },
    isFanOut: step.forEach !== undefined,
    outputs: step.outputs,
    artifacts: step.artifacts?.outputs,
    store: step.artifacts && definition.artifactStore,
  });
}

const firstOf = ([first = '{}']: readonly string[]): Variables => JSON.parse(first);
const byIndex = (texts: readonly string[]): Entries => texts.map((text, index) => [String(index), text]);

async function reuse({ results }: CachedResult, context: StepContext): Promise<StepChange> {
  return { cached: true, ...(await storeResults(results, context)) };
}

/**
 * Returns a job that checks that the artifacts of a cached result still exist. The controller cannot read the
 * artifact store itself, so this job runs in place of the step.
 */
async function checkJobSpec(
  { results }: CachedResult,
  like: StepJobSpec,
  context: StepContext,
): Promise<StepJobSpec> {
  const { definition, step } = context;
  const lines = await mapInSlices(results, ([, text]) => {
    const { artifacts }: ItemResult = JSON.parse(text);
    return (step.artifacts?.outputs ?? []).map(({ name }) => `- ${artifacts}/${name}\n`).join('');
  });
  const lists = await storeEntries(listFiles(lines), 'inputs', context);
  const run = { name: 'check-cache', script: 'check', args: [] } as const;
  return { ...scriptJob(run, { store: definition.artifactStore!, lists }, like), backoffLimit: 0 };
}

/**
 * Handles the end of a job that checked cached artifacts. If any are missing, deletes the job, so that the
 * controller starts the step again.
 */
async function finishCheck(job: Job, context: StepContext): Promise<StepChange | undefined> {
  const { client, events, workflow, step } = context;
  const { annotations = {}, uid, deletionTimestamp } = job.metadata;
  if (deletionTimestamp !== undefined) return undefined;
  const hasFailed = isConditionTrue(job.status.conditions, 'Failed');
  if (!hasFailed && !isConditionTrue(job.status.conditions, 'Complete')) return {};
  const cached = await readCache(annotations[inputsAnnotation] ?? '', context);
  if (cached && cached.entry.metadata.uid === annotations[checkAnnotation]) {
    if (!hasFailed) return reuse(cached, context);
    await deleteEntry(cached.entry, client);
    const message = `step ${step.name} runs again, because its cached artifacts are missing or unreadable`;
    events.record(workflow, { type: 'Normal', reason: 'CachedArtifactsLost', message });
  }
  const options = { propagationPolicy: 'Foreground', preconditions: { uid } } as const;
  return ignoringChanges(() => client.delete(Job, job.metadata, options));
}

async function specWith(
  inputs: StepInputs,
  written: StepJobSpec,
  context: StepContext,
): Promise<StepJobSpec> {
  const { definition, step } = context;
  const spec = { ...written, ...(hasResult(step) ? { outputs: step.outputs ?? [] } : {}) };
  // The job controller adds the variables of a fan-out to each container of each task.
  requireRoomInContainers(spec, [step.artifacts, Object.keys(step.env ?? {})]);
  if (step.artifacts && definition.artifactStore)
    spec.template = withArtifacts(spec.template, {
      store: definition.artifactStore,
      inputs: inputs.artifacts,
      lists: await storeEntries(listFiles(inputs.lines), 'inputs', context),
      isCacheable: step.cache !== undefined,
      outputs: step.artifacts.outputs ?? [],
      directory: stepDirectory(context.workflow, step.name),
    });
  if (step.forEach === undefined) return withVariables(spec, firstOf(inputs.variables));
  return { ...spec, ...(await fanOutFields(inputs, context)) };
}

/** Returns the job fields of a fan-out. A resumed step skips the items whose results are already in its status. */
async function fanOutFields({ variables }: StepInputs, context: StepContext): Promise<Partial<StepJobSpec>> {
  const done = await loadEntries(context.status.results ?? [], context);
  return {
    completions: variables.length,
    completionMode: 'Indexed',
    indexEnv: { configMapNames: await storeEntries(byIndex(variables), 'items', context) },
    ...(done.length > 0 ? { skipIndexes: formatRanges(new Set(done.map(([index]) => Number(index)))) } : {}),
  };
}

/**
 * Returns additions to the status of a step whose batch job has ended. Returns undefined if the job only checked
 * cached artifacts, and the step must still run. Throws StepError.
 */
export async function finishJob(job: Job, context: StepContext): Promise<StepChange | undefined> {
  const { step } = context;
  if (job.metadata.annotations?.[checkAnnotation] !== undefined) return finishCheck(job, context);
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

function hasResult({ outputs, artifacts }: WorkflowStep): boolean {
  return Boolean(outputs?.length || artifacts?.outputs?.length);
}

async function storeResults(results: Entries, context: StepContext): Promise<StepChange> {
  return results.length === 0 ? {} : { results: await storeEntries(results, 'result', context) };
}

/**
 * Describes the failed task, because the job's status has only a count, which does not identify the item or
 * container that failed.
 */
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
  // Keep the end of the message. It may be the tail of a log, whose last lines are the most useful.
  const reason = task.status.message?.trim().replace(/\s+/g, ' ').slice(-300);
  return { message: `${failed.message} Task ${task.metadata.name}: ${reason}` };
}
