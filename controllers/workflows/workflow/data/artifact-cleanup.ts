/**
 * Deletes the artifacts of a deleted workflow whose store has `reclaimPolicy: Delete`. A finalizer keeps the workflow
 * until its tasks have stopped writing and the jobs that delete the files exist. Those jobs outlive the workflow.
 *
 * Invariant: a step's files stay as long as any workflow that produced them or reused them from the cache exists.
 */
import { workflowStepLabel } from '../../../../api/kinds/jobs/job-labels.ts';
import { artifactsFinalizer as finalizer } from '../../../../api/kinds/names.ts';
import {
  ConfigMap,
  Job,
  Namespace,
  PersistentVolumeClaim,
  Workflow,
} from '../../../../api/kinds/resources.ts';
import type { StepJobSpec, WorkflowStep } from '../../../../api/kinds/workflows/definition.ts';
import { definitionOf, jobSpecOf, stepsOf } from '../../../../api/kinds/workflows/workflow-state.ts';
import { undefinedIf, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import { controller, type ReconcileContext } from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { mapInSlices } from '../../../../lib/in-turns.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import { stepDirectory } from './artifact-volumes.ts';
import { artifactsAnnotation, deleteEntry } from './step-cache.ts';
import { scriptJob } from './store-access.ts';
import { digestOf } from './stored-entries.ts';

/** Label on Job, set by the workflow controller. The name of the deleted workflow whose artifacts the job deletes. */
const cleanupLabel = 'gantry.dev/deletes-artifacts-of';
const maxDirectoriesPerJob = 500;
const cleanupLimits = { backoffLimit: 3, activeDeadlineSeconds: 6 * 3600, ttlSecondsAfterFinished: 3600 };

export const artifactCleanupController = controller(Workflow)
  .options({ name: 'workflow-artifacts' })
  .reads(Job)
  .index(Workflow, artifactsAnnotation, heldDirectories)
  .index(ConfigMap, artifactsAnnotation, ({ metadata: { annotations } }) =>
    annotations?.[artifactsAnnotation] ? [annotations[artifactsAnnotation]] : [],
  )
  .when(({ object }) => definitionOf(object).artifactStore?.reclaimPolicy === 'Delete')
  .reconcile(async (workflow, context) => {
    const { finalizers = [], deletionTimestamp } = workflow.metadata;
    const isDeleted = deletionTimestamp !== undefined;
    if (!isDeleted && !finalizers.includes(finalizer) && writersOf(workflow).length > 0)
      return setFinalizers(workflow, [...finalizers, finalizer], context);
    if (!isDeleted || !finalizers.includes(finalizer)) return undefined;
    if (await stopWriters(workflow, context)) return { requeueAfterMs: 250 };
    await startCleanup(workflow, context).catch((error) => {
      const message = `cannot delete the artifacts: ${messageOf(error)}; to keep them, remove the finalizer ${finalizer}`;
      context.events.record(workflow, { type: 'Warning', reason: 'FailedDeleteArtifacts', message });
      throw error;
    });
    const others = finalizers.filter((each) => each !== finalizer);
    return setFinalizers(workflow, others, context);
  });

function setFinalizers({ metadata }: Workflow, finalizers: string[], { client }: ReconcileContext) {
  const body = { metadata: { resourceVersion: metadata.resourceVersion, finalizers } };
  return ignoringChanges(() => client.patch(Workflow, metadata, { type: 'merge', body }));
}

function writersOf(workflow: Workflow): WorkflowStep[] {
  return stepsOf(definitionOf(workflow)).filter(({ artifacts }) => artifacts?.outputs?.length);
}

/** Returns the directories that the workflow's steps wrote or reused, each with its step. */
function directoriesOf(workflow: Workflow): [string, WorkflowStep][] {
  if (definitionOf(workflow).artifactStore?.reclaimPolicy !== 'Delete') return [];
  const reused = new Map(workflow.status.steps?.map((step) => [step.name, step.reusedArtifacts]));
  return writersOf(workflow).flatMap((step) =>
    [stepDirectory(workflow, step.name), reused.get(step.name)].flatMap(
      (directory): [string, WorkflowStep][] => (directory === undefined ? [] : [[directory, step]]),
    ),
  );
}

function heldDirectories(workflow: Workflow): string[] {
  return workflow.metadata.deletionTimestamp ? [] : directoriesOf(workflow).map(([directory]) => directory);
}

/** Deletes the jobs that write artifacts. Returns whether any of them still exists. */
async function stopWriters(workflow: Workflow, { cache, client }: ReconcileContext): Promise<boolean> {
  const writers = new Set(writersOf(workflow).map(({ name }) => name));
  const jobs = cache(Job)
    .ownedBy(workflow)
    .filter(({ metadata }) => writers.has(metadata.labels?.[workflowStepLabel] ?? ''));
  for (const { metadata } of jobs) {
    const options = { propagationPolicy: 'Foreground', preconditions: { uid: metadata.uid } } as const;
    if (!metadata.deletionTimestamp) await ignoringChanges(() => client.delete(Job, metadata, options));
  }
  return jobs.length > 0;
}

async function startCleanup(workflow: Workflow, context: ReconcileContext): Promise<void> {
  const { client } = context;
  const { namespace = '', name, uid } = workflow.metadata;
  const { claimName } = definitionOf(workflow).artifactStore ?? {};
  const claim =
    claimName === undefined
      ? undefined
      : await client.get(PersistentVolumeClaim, { namespace, name: claimName }).catch(undefinedIfNotFound);
  // Skip the cleanup if its tasks could not start, because the claim or the namespace is gone or being deleted.
  if (claimName !== undefined && (!claim || claim.metadata.deletionTimestamp)) return;
  if ((await client.get(Namespace, { name: namespace })).metadata.deletionTimestamp) return;
  const owners = claim ? { ownerReferences: [{ ...ownerReference(claim), controller: false }] } : {};
  for (const spec of await cleanupJobs(workflow, await releaseDirectories(workflow, context))) {
    const jobName = `${name.slice(0, 30)}-cleanup-${digestOf([uid, spec]).slice(0, 8)}`;
    const metadata = { namespace, name: jobName, labels: { [cleanupLabel]: name }, ...owners };
    await client.create(Job, { metadata, spec }).catch(undefinedIf('AlreadyExists'));
  }
}

/** Returns the directories that no other workflow needs, after deleting the cache entries that refer to them. */
async function releaseDirectories(
  workflow: Workflow,
  { cache, client }: ReconcileContext,
): Promise<[string, WorkflowStep][]> {
  const { namespace } = workflow.metadata;
  const unused = directoriesOf(workflow).filter(
    ([directory]) => cache(Workflow).by(artifactsAnnotation, directory).length === 0,
  );
  const entries = unused
    .flatMap(([directory]) => cache(ConfigMap).by(artifactsAnnotation, directory))
    .filter(({ metadata }) => metadata.namespace === namespace);
  if (entries.length === 0) return unused;
  for (const entry of entries) await deleteEntry(entry, client);
  // A step records a cached directory in its workflow's status before it reuses the directory. This list
  // therefore includes every directory that a step still relies on.
  const held = new Set((await client.list(Workflow, { namespace })).items.flatMap(heldDirectories));
  return unused.filter(([directory]) => !held.has(directory));
}

/**
 * Returns the jobs that delete the directories. Steps may run as different users, who cannot delete each
 * other's files, so only steps with the same identity share a job.
 */
async function cleanupJobs(
  workflow: Workflow,
  directories: readonly [string, WorkflowStep][],
): Promise<StepJobSpec[]> {
  const definition = definitionOf(workflow);
  const jobOf = (step: WorkflowStep, args: readonly string[]): StepJobSpec =>
    scriptJob(
      { name: 'delete', script: 'delete', args },
      { store: definition.artifactStore! },
      jobSpecOf(definition, step)!,
    );
  const groups: { step: WorkflowStep; args: string[] }[] = [];
  const open = new Map<string, (typeof groups)[number]>();
  const keys = await mapInSlices(directories, ([, step]) => digestOf(jobOf(step, [])));
  for (const [position, [directory, step]] of directories.entries()) {
    const key = keys[position]!;
    let group = open.get(key);
    if (!group || group.args.length === maxDirectoriesPerJob) {
      group = { step, args: [] };
      groups.push(group);
      open.set(key, group);
    }
    group.args.push(directory);
  }
  return groups.map(({ step, args }) => ({ ...jobOf(step, args), ...cleanupLimits }));
}
