/** The workflow controller. It creates the job for each step once the step's dependencies have finished. */
import { isDeepStrictEqual } from 'node:util';
import { workflowLabel } from '../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import type { WorkflowStep } from '../../api/kinds/jobs/workflow.ts';
import { Job, Workflow } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { controllerOf, ownerReference } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { controller, type Predicate, type ReconcileContext, type Result } from '../../client/controller.ts';
import { messageOf } from '../../lib/errors.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import { decideWorkflow, jobNameOf } from './decide.ts';

/**
 * Filters out job updates that only report task progress. A workflow only needs to know when a job finishes.
 */
const whenJobFinishes: Predicate<Job> = (change) =>
  change.type !== 'updated' || isFinished(change.old) !== isFinished(change.object);

export const workflowController = controller(Workflow)
  .owns(Job, whenJobFinishes)
  .options({ name: 'workflow' })
  .reconcile(reconcileWorkflow);

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'events'>;

async function reconcileWorkflow(workflow: Workflow, context: Context): Promise<Result | undefined> {
  const { cache, client, clock } = context;
  const { metadata } = workflow;
  if (metadata.deletionTimestamp !== undefined) return undefined;
  const nowMs = clock.now();
  const { start, status, expiresMs } = decideWorkflow(workflow, cache(Job).ownedBy(workflow), nowMs);
  const refusals = await startSteps(workflow, start, context);
  status.steps = status.steps?.map((step) => {
    const error = refusals.get(step.name);
    return error === undefined ? step : { name: step.name, phase: 'Waiting', message: messageOf(error) };
  });
  if (!isDeepStrictEqual(status, workflow.status))
    await ignoringChanges(() => client.updateStatus(Workflow, { ...workflow, status }));
  for (const error of refusals.values()) throw error;
  if (expiresMs === undefined) return undefined;
  if (expiresMs > nowMs) return { requeueAfterMs: expiresMs - nowMs };
  const preconditions = metadata.uid === undefined ? {} : { uid: metadata.uid };
  return ignoringChanges(() => client.delete(Workflow, metadata, { preconditions }));
}

/** Starts the given steps. Returns the errors of the steps that failed to start, by step name. */
async function startSteps(
  workflow: Workflow,
  steps: readonly WorkflowStep[],
  { client, events }: Context,
): Promise<Map<string, unknown>> {
  const refusals = new Map<string, unknown>();
  for (const step of steps) {
    try {
      if (await startStep(workflow, step, client)) {
        const message = `started step ${step.name}`;
        events.record(workflow, { type: 'Normal', reason: 'StepStarted', message });
      }
    } catch (error) {
      events.record(workflow, { type: 'Warning', reason: 'FailedCreate', message: messageOf(error) });
      refusals.set(step.name, error);
    }
  }
  return refusals;
}

/**
 * Creates a step's job. Returns false if the job was already created. Throws ApiError Conflict if a job with
 * that name exists and this workflow does not own it.
 */
async function startStep(workflow: Workflow, step: WorkflowStep, client: Client): Promise<boolean> {
  const key = { namespace: workflow.metadata.namespace, name: jobNameOf(workflow, step) };
  const labels = { [workflowLabel]: workflow.metadata.name };
  const metadata = { ...key, labels, ownerReferences: [ownerReference(workflow)] };
  try {
    await client.create(Job, { metadata, spec: step.job });
    return true;
  } catch (error) {
    if (!hasReason(error, 'AlreadyExists')) throw error;
  }
  if (controllerOf(await client.get(Job, key))?.uid === workflow.metadata.uid) return false;
  throw new ApiError('Conflict', `job ${key.name} already exists and is not owned by this workflow`);
}
