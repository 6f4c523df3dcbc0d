/**
 * The workflow controller. It keeps each unfinished workflow in memory (run.ts) and advances it (advance.ts)
 * whenever one of its jobs or sub-workflows changes. If anyone else writes the Workflow, or a write fails, the
 * controller loads the run again from the API server, so it never acts on a stale copy.
 */
import { jobNameLabel, workflowLabel, workflowStepLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { ConfigMap, EndpointSlice, Job, Task, Workflow } from '../../../api/kinds/resources.ts';
import { isWorkflowFinished } from '../../../api/kinds/workflows/workflow-state.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { Pass } from './advance.ts';
import { listChildren, rootWorkflowLabel } from './children.ts';
import { defaultEvaluator, type Evaluator } from './expressions/evaluation-process.ts';
import { SharedEvaluator } from './expressions/shared-evaluator.ts';
import { Run } from './run.ts';
import { writeStatus } from './write-status.ts';

/** Filters out the progress of batch jobs, unless the controller is waiting for their tasks to terminate. */
const affectsStep: Predicate<Job> = (change) =>
  change.type !== 'updated' ||
  change.object.spec.type !== 'Batch' ||
  change.object.spec.suspend !== change.old.spec.suspend ||
  change.object.spec.suspend === true ||
  isFinished(change.old) !== isFinished(change.object);

/** Returns the key of the workflow whose service step may be waiting for the slice, if there is one. */
function workflowsOfSlice(
  { metadata: { namespace, labels } }: EndpointSlice,
  caches: Caches,
  runs: ReadonlyMap<string, Run>,
): string[] {
  const job = labels?.[jobNameLabel] && caches.cache(Job).get(`${namespace}/${labels[jobNameLabel]}`);
  const workflow = job && job.spec.type === 'Service' && job.metadata.labels?.[workflowLabel];
  if (!workflow) return [];
  const key = `${namespace}/${workflow}`;
  const step = runs.get(key)?.steps.get(job.metadata.labels?.[workflowStepLabel] ?? '');
  return step?.status.ready ? [] : [key];
}

export function workflowController(evaluate: Evaluator = defaultEvaluator()): ControllerDefinition {
  const evaluator = new SharedEvaluator(evaluate);
  const runs = new Map<string, Run>();
  return controller(Workflow)
    .owns(Job, affectsStep)
    .owns(Workflow)
    .watches(EndpointSlice, (slice, caches) => workflowsOfSlice(slice, caches, runs))
    .reads(ConfigMap)
    .reads(Task)
    .index(Workflow, rootWorkflowLabel, ({ metadata: { namespace, labels } }) =>
      labels?.[rootWorkflowLabel] ? [`${namespace}/${labels[rootWorkflowLabel]}`] : [],
    )
    .options({ name: 'workflow', backoff: { baseMs: 5, maxMs: maxRetryMs }, timeoutMs })
    .reconcileKey(async (key, context) => {
      // Remove the run from memory until this pass has succeeded. After an error, the next pass loads it again.
      const known = runs.get(key);
      runs.delete(key);
      const cached = context.cache(Workflow).get(key);
      if (!cached || cached.metadata.deletionTimestamp !== undefined) return undefined;
      const isCurrent = known && versionOf(known.workflow) >= versionOf(cached);
      if (!isCurrent && isWorkflowFinished(cached)) return expire(cached, context);
      const run = isCurrent ? known : await load(cached, context);
      if (!run) return undefined;
      const pass = new Pass(run, { ...context, evaluator });
      if (!isCurrent) await pass.adopt(await listChildren(run, context.client));
      if (await stopIfLate(run, context)) return undefined;
      await pass.advance();
      if (run.storeAtMs <= context.clock.now()) await pass.store();
      if (!run.isFinished && !context.signal.aborted) runs.set(key, run);
      const delayMs = Math.min(pass.wakeMs, run.storeAtMs, run.deadlineMs) - context.clock.now();
      if (pass.errors.length > 0 && delayMs > maxRetryMs) throw pass.errors[0];
      return Number.isFinite(delayMs) ? { requeueAfterMs: Math.max(1, delayMs) } : undefined;
    });
}

/** A blocked step is retried with backoff, unless the run needs another pass within this time anyway. */
const maxRetryMs = 10_000;
/** The reconcile timeout. It is long, because a pass may wait for the expressions of several other namespaces. */
const timeoutMs = 300_000;

function versionOf({ metadata }: Workflow): number {
  return Number(metadata.resourceVersion);
}

/**
 * Reads a workflow from the API server. Returns undefined if it has finished or was deleted; the watch event
 * for that change triggers another reconcile.
 */
async function load({ metadata }: Workflow, { client }: ReconcileContext): Promise<Run | undefined> {
  const workflow = await client.get(Workflow, metadata).catch(undefinedIfNotFound);
  const isDone =
    !workflow || isWorkflowFinished(workflow) || workflow.metadata.deletionTimestamp !== undefined;
  return isDone ? undefined : new Run(workflow);
}

/** Sets `status.stop` if the deadline has passed. The write triggers another reconcile, which stops the steps. */
async function stopIfLate(run: Run, { client, clock }: ReconcileContext): Promise<boolean> {
  const nowMs = clock.now();
  if (nowMs < run.deadlineMs) return false;
  const stop = { reason: 'DeadlineExceeded', time: timestamp(nowMs) } as const;
  await writeStatus(client, run.workflow, { ...run.status(nowMs), stop });
  return true;
}

async function expire(
  { metadata, spec, status }: Workflow,
  { client, clock }: ReconcileContext,
): Promise<Result | undefined> {
  if (spec.ttlSecondsAfterFinished === undefined) return undefined;
  const leftMs = Date.parse(status.completionTime ?? '') + spec.ttlSecondsAfterFinished * 1000 - clock.now();
  if (leftMs > 0) return { requeueAfterMs: leftMs };
  // The preconditions prevent the deletion of a workflow that was retried after it was cached.
  const preconditions = { uid: metadata.uid, resourceVersion: metadata.resourceVersion };
  return ignoringChanges(() => client.delete(Workflow, metadata, { preconditions }));
}
