/**
 * Creates, finds and stops the children of a workflow: the jobs and sub-workflows that run its steps. A child's
 * name follows from its step and attempt, so repeating a create cannot start a step twice.
 */
import { workflowLabel, workflowStepLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { Job, type Resource, Workflow } from '../../../api/kinds/resources.ts';
import { withRetry, withStop } from '../../../api/kinds/workflows/actions.ts';
import { expandedJobBytes, jsonBytes, maxRunBytes } from '../../../api/kinds/workflows/run-size.ts';
import type { Values } from '../../../api/kinds/workflows/values.ts';
import { definitionOf } from '../../../api/kinds/workflows/workflow-state.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { controllerOf, type ObjectMeta, ownerReference } from '../../../api/meta/object-meta.ts';
import type { Client, Draft } from '../../../client/client.ts';
import { mapInSlices } from '../../../lib/in-turns.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { stoppedAnnotation } from './decide.ts';
import type { Run, RunStep } from './run.ts';
import type { Context } from './step-context.ts';
import { StepError } from './step-error.ts';
import { writeStatus } from './write-status.ts';

export type Child = Job | Workflow;

/** Label on Workflow, set by the workflow controller. The UID of the top-level workflow of a sub-workflow. */
export const rootWorkflowLabel = 'gantry.dev/root-workflow';
const maxDepth = 20;
const maxSubWorkflows = 1000;

export function childResource({ step }: RunStep): Resource<Child> {
  return (step.workflow ? Workflow : Job) as Resource<Child>;
}

export function isChildOf({ workflow }: Run, child: Child): boolean {
  return controllerOf(child)?.uid === workflow.metadata.uid;
}

export function childMetadata({ workflow }: Run, { childName: name, step }: RunStep): ObjectMeta {
  const { namespace = '', name: parent } = workflow.metadata;
  const labels = { [workflowLabel]: parent, [workflowStepLabel]: step.name };
  return { namespace, name, labels, ownerReferences: [ownerReference(workflow)] };
}

/** Reads the children of a run's current attempts from the API server. */
export async function listChildren(run: Run, client: Client): Promise<Map<RunStep, Child>> {
  const { namespace, name } = run.workflow.metadata;
  const found = new Map<RunStep, Child>();
  const steps = [...run.steps.values()].filter(({ step }) => !step.approval);
  for (const resource of new Set(steps.map(childResource))) {
    const { items } = await client.list(resource, { namespace, labelSelector: `${workflowLabel}=${name}` });
    const owned = new Map(
      items.filter((item) => isChildOf(run, item)).map((item) => [item.metadata.name, item]),
    );
    for (const step of steps) {
      const child = childResource(step) === resource && owned.get(step.childName);
      if (child) found.set(step, child);
    }
  }
  return found;
}

/** Reads a step's child from the API server. Returns undefined if there is none. */
export async function readChild(run: Run, step: RunStep, client: Client): Promise<Child | undefined> {
  const child = await client.get(childResource(step), childMetadata(run, step)).catch(undefinedIfNotFound);
  return child && isChildOf(run, child) ? child : undefined;
}

/**
 * Creates a step's job or sub-workflow, or returns the existing one. Throws ApiError Conflict if an unrelated
 * object has the name, and StepError if the API server can never accept the draft.
 */
export async function createChild(
  run: Run,
  { step, draft }: { step: RunStep; draft: Draft<Child> },
  { client, events }: Context,
): Promise<Child> {
  const resource = childResource(step);
  try {
    const child = await client.create(resource, draft);
    events.record(run.workflow, {
      type: 'Normal',
      reason: 'StepStarted',
      message: `started step ${step.step.name}`,
    });
    return child;
  } catch (error) {
    if (hasReason(error, 'Invalid', 'BadRequest', 'RequestEntityTooLarge'))
      throw new StepError(`Invalid${resource.kind}`, (error as Error).message);
    if (!hasReason(error, 'AlreadyExists')) throw error;
  }
  const child = await readChild(run, step, client);
  if (child) return child;
  const taken = `${resource.kind.toLowerCase()} ${step.childName}`;
  throw new ApiError('Conflict', `${taken} already exists and is not owned by this workflow`);
}

/** Starts a step's sub-workflow, or resumes it after a retry. Throws StepError if recursion goes too far. */
export async function startSubWorkflow(
  run: Run,
  { step, values }: { step: RunStep; values: Values },
  context: Context,
): Promise<Workflow> {
  const { metadata: parent, status } = run.workflow;
  const root = (status.depth && parent.labels?.[rootWorkflowLabel]) || (parent.uid ?? '');
  const isNew = step.status.workflowRetries === undefined;
  if ((status.depth ?? 0) >= maxDepth)
    throw new StepError('RecursionLimit', `sub-workflows may be nested at most ${maxDepth} deep`);
  if (isNew) await requireRoom(context.cache(Workflow).by(rootWorkflowLabel, `${parent.namespace}/${root}`));
  const metadata = childMetadata(run, step);
  metadata.labels = { ...metadata.labels, [rootWorkflowLabel]: root };
  const draft = {
    metadata,
    spec: { template: step.step.workflow?.template, arguments: values },
  } as Draft<Child>;
  const child = (await createChild(run, { step, draft }, context)) as Workflow;
  if (child.status.phase !== 'Failed' || !awaitsRetry(step, child)) return child;
  return writeStatus(
    context.client,
    child,
    withRetry(child, { users: status.authors ?? [] }, context.clock.now()),
  );
}

/** Throws StepError if one more sub-workflow would exceed the run's limits. `others` are the existing ones. */
async function requireRoom(others: readonly Workflow[]): Promise<void> {
  if (others.length >= maxSubWorkflows)
    throw new StepError('RecursionLimit', `one run may have at most ${maxSubWorkflows} sub-workflows`);
  const bytes = await mapInSlices(others, sizeWithJobs);
  if (bytes.reduce((sum, size) => sum + size, 0) >= maxRunBytes)
    throw new StepError(
      'RecursionLimit',
      `the sub-workflows of one run may have ${maxRunBytes / 1024 ** 2} MiB with their jobs; make the templates and arguments smaller`,
    );
}

const sizes = new WeakMap<Workflow, number>();

function sizeWithJobs(workflow: Workflow): number {
  return getOrCreate(sizes, workflow, () => jsonBytes(workflow) + expandedJobBytes(definitionOf(workflow)));
}

/** Returns whether the workflow was retried, and the step's sub-workflow has not been retried yet. */
export function awaitsRetry({ step, status }: RunStep, child: Child): boolean {
  return (
    step.workflow !== undefined && ((child as Workflow).status.retries ?? 0) < (status.workflowRetries ?? 0)
  );
}

export async function stopSubWorkflow(
  { workflow }: Run,
  child: Workflow,
  { client, clock }: Context,
): Promise<void> {
  const user = workflow.status.stop?.user ?? `workflow ${workflow.metadata.name}`;
  // After a conflict, the newer version of the child triggers another attempt.
  await ignoringChanges(() => writeStatus(client, child, withStop(child, user, clock.now())));
}

/** Terminates a job's tasks. `failure` is stored on the job, so that it survives a crash of the controller. */
export async function suspendJob({ metadata }: Job, failure: string, client: Client): Promise<void> {
  const body = {
    metadata: { uid: metadata.uid, annotations: { [stoppedAnnotation]: failure } },
    spec: { suspend: true },
  };
  await ignoringChanges(() => client.patch(Job, metadata, { type: 'merge', body }));
}
