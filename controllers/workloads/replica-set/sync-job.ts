/** Keeps the entry of a ReplicaSet in its Gantry Job up to date: creates, adopts, changes and removes it. */
import type { JobReplicaSet } from '../../../api/kinds/jobs/job-update.ts';
import { orphanedWorkloads, withOrphaned } from '../../../api/kinds/jobs/orphaned-pods.ts';
import { Deployment, Job, Node, ReplicaSet, type Resource, Task } from '../../../api/kinds/resources.ts';
import { type ApiError, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { controllerOf, type KubeObject, ownerReference, splitKey } from '../../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { currentReplicaSet } from '../deployment/revisions.ts';
import { deleteJob } from '../job/act.ts';
import { replicaSetNamed, workloadNameOf } from '../job/replica-sets.ts';
import { factsOf } from '../job/task-facts.ts';
import { mayAdopt, type Owner } from '../kubernetes/adoption.ts';
import { jobNamesOf } from '../kubernetes/job-of.ts';
import { syncJob } from '../kubernetes/owned.ts';
import { onlyOn } from '../kubernetes/owner-events.ts';
import { allNodesSupportNetworks } from '../kubernetes/related-objects.ts';
import { adoptedPodsOf } from './adopted-pods.ts';
import { desiredJobSpec, isUpToDate, templateOf, withoutReplicaSet } from './desired-job.ts';
import { deploymentOf, indexKeyOf, jobOf, type Replicated, workloadIndex } from './lookup.ts';

interface Sync {
  resource: Resource<KubeObject>;
  set: Replicated;
  job: Job | undefined;
  /** The number of pods that the job should run for the set. */
  replicas: number;
  /** The number of pods that the job currently runs for the set. */
  livePods: number;
}

export interface Synced {
  /** Whether the job controller has acted on the set's present spec. */
  isObserved: boolean;
  refusal?: ApiError | undefined;
}

/** A write that brings a job in line with a ReplicaSet. */
interface Change {
  spec: ReturnType<typeof desiredJobSpec>;
  /** The job's new owner, if the job has none or does not exist yet. */
  owner: Owner | undefined;
  /** Whether the set adopts the pods that were orphaned when an earlier set with the same name was deleted. */
  adoptsPods: boolean;
  isOwnJob: boolean;
}

export async function syncEntry(sync: Sync, context: ReconcileContext): Promise<Synced> {
  const change = changeFor(sync, context);
  if (change === 'wait') return { isObserved: false };
  if (change !== 'none') return write(sync, change, context);
  const { job, replicas, livePods } = sync;
  // At size zero, wait until the job has observed its spec. The Recreate strategy relies on no further pod starting.
  const hasItsPods = replicas > 0 && livePods === replicas;
  return { isObserved: hasItsPods || job?.status.observedGeneration === job?.metadata.generation };
}

function changeFor(sync: Sync, context: ReconcileContext): Change | 'none' | 'wait' {
  const { set, job, replicas } = sync;
  const { name } = set.metadata;
  const deployment = deploymentOf(set, context);
  const siblings = deployment ? context.cache(ReplicaSet).ownedBy(deployment) : [];
  const isCurrent = deployment !== undefined && currentReplicaSet(deployment, siblings) === set;
  const entries = job ? entriesOf(job, context) : [];
  const isListed = entries.some((entry) => entry.name === name);
  if (!isListed && replicas === 0 && !isCurrent) return 'none';
  const holder = job && controllerOf(job);
  const owner = holder ? undefined : ownerFor(sync, context);
  if (!job && !owner) return 'wait';
  // The pods of a deleted ReplicaSet of the same name must be deleted first, or this one would inherit them.
  if (job && !isListed && hasLivePods(job, name, context)) return 'wait';
  const ownerUid = holder?.uid ?? owner?.object.metadata.uid;
  const isShared = deployment !== undefined && ownerUid === deployment.metadata.uid;
  const isOwnJob = ownerUid === set.metadata.uid;
  const spec = desiredJobSpec(job, entries, {
    set,
    replicas,
    isCurrent,
    isOwnJob,
    deployment: isShared ? { object: deployment, otherPods: podsOutside(job, siblings, context) } : undefined,
    haveNetworks: allNodesSupportNetworks(context.cache(Node)),
  });
  const adoptsPods = job !== undefined && orphanedWorkloads(job).includes(name);
  return job && !owner && !adoptsPods && isUpToDate(job, spec)
    ? 'none'
    : { spec, owner, adoptsPods, isOwnJob };
}

async function write(
  { resource, set, job }: Sync,
  change: Change,
  context: ReconcileContext,
): Promise<Synced> {
  const { spec, owner, adoptsPods, isOwnJob } = change;
  const { client } = context;
  if (owner && !(await mayAdopt(owner, client))) return { isObserved: false };
  if (adoptsPods && !(await mayAdopt({ resource, object: set }, client))) return { isObserved: false };
  // The event for a refused job belongs on the ReplicaSet, and on the Deployment that the user created.
  const deployment = deploymentOf(set, context);
  const writer = { client, events: onlyOn(deployment ? [set, deployment] : [set], context.events) };
  if (!job) {
    const { refusal } = await syncJob(owner?.object ?? set, { job, spec }, writer);
    return { isObserved: refusal !== undefined, refusal };
  }
  const adopted = withOrphaned(owner ? withOwner(job, owner.object) : job, set.metadata.name, false);
  const { isWritten, refusal } = await syncJob(set, { job: adopted, spec }, writer);
  // A rebuilt template may differ from the stored one only by defaults. The write then changes nothing and
  // causes no watch event, so do not wait for one.
  return { isObserved: isOwnJob ? isWritten : refusal !== undefined, refusal };
}

/** Returns the object that should own the set's job, which has no owner or does not exist yet. */
function ownerFor({ resource, set, job }: Sync, context: ReconcileContext): Owner | undefined {
  const holder = controllerOf(set);
  const jobNames: string[] = jobNamesOf({ kind: set.kind, name: set.metadata.name });
  const isOfDeployment = holder?.kind === Deployment.kind && holder.apiVersion === Deployment.apiVersion;
  if (job ? jobNames.includes(job.metadata.name) : !isOfDeployment) return { resource, object: set };
  const deployment = deploymentOf(set, context);
  if (!deployment || deployment.metadata.deletionTimestamp !== undefined) return undefined;
  return context.cache(Job).ownedBy(deployment).length === 0
    ? { resource: Deployment, object: deployment }
    : undefined;
}

function withOwner(job: Job, owner: KubeObject): Job {
  const ownerReferences = [...(job.metadata.ownerReferences ?? []), ownerReference(owner)];
  return { ...job, metadata: { ...job.metadata, ownerReferences } };
}

/** A Deployment runs its pods through one Gantry Job. Counts the pods of its ReplicaSets that are outside that Job. */
function podsOutside(job: Job | undefined, sets: readonly ReplicaSet[], context: ReconcileContext): number {
  const outside = (set: ReplicaSet): number =>
    jobOf(set, context) === job
      ? Math.min(set.spec.replicas, adoptedPodsOf(set, context).length)
      : set.spec.replicas;
  return sets.reduce((sum, set) => sum + (set.spec.replicas > 0 ? outside(set) : 0), 0);
}

function hasLivePods(job: Job, name: string, { cache }: ReconcileContext): boolean {
  return cache(Task)
    .ownedBy(job)
    .some((task) => workloadNameOf(task) === name && task.metadata.deletionTimestamp === undefined);
}

/**
 * Returns the job's entries. A job that an earlier Gantry version created has none, and may be in the middle of a
 * rollout. The entries of such a job are derived from its pods, so that no pod is replaced.
 */
function entriesOf(job: Job, { cache, clock }: ReconcileContext): JobReplicaSet[] {
  if (job.spec.update.replicaSets) return job.spec.update.replicaSets;
  const current = workloadNameOf(job.spec.template) ?? '';
  const counts = new Map([[current, 0]]);
  for (const { task, live } of factsOf(job, cache(Task).ownedBy(job), clock.now())) {
    const name = workloadNameOf(task) ?? '';
    if (live) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  const haveNetworks = allNodesSupportNetworks(cache(Node));
  return [...counts].reverse().flatMap(([name, replicas]): JobReplicaSet[] => {
    const set = cache(ReplicaSet).get({ namespace: job.metadata.namespace, name });
    const entry = { name, uid: set?.metadata.uid ?? '', replicas };
    if (name === current) return [entry];
    return set ? [{ ...entry, template: templateOf(set, undefined, haveNetworks) }] : [];
  });
}

/**
 * Removes the job entries of the deleted ReplicaSet `context.key`, which makes the job delete that set's pods. The
 * entry of an orphaned ReplicaSet stays until its last pod is gone. Returns whether any entry was stale.
 */
export async function removeDeletedEntries(
  resource: Resource<KubeObject>,
  context: ReconcileContext,
): Promise<boolean> {
  const { cache, client, key } = context;
  const { name } = splitKey(key);
  const cachedUid = cache(resource).get(key)?.metadata.uid;
  const stale = cache(Job)
    .by(workloadIndex, indexKeyOf(resource.kind, splitKey(key)))
    .filter((job) => {
      const entry = replicaSetNamed(job, name);
      if (!entry || entry.uid === cachedUid) return false;
      if (!orphanedWorkloads(job).includes(name)) return true;
      return (
        !cachedUid &&
        !cache(Task)
          .ownedBy(job)
          .some((task) => workloadNameOf(task) === name)
      );
    });
  if (stale.length === 0) return false;
  // The cache may have the job's new entry before it has the new ReplicaSet.
  const live = await client.get(resource, splitKey(key)).catch(undefinedIfNotFound);
  for (const job of stale) {
    if (replicaSetNamed(job, name)?.uid === live?.metadata.uid) continue;
    const spec = withoutReplicaSet(job, name);
    const isUnused = spec.update.replicaSets?.length === 0 && controllerOf(job)?.kind !== Deployment.kind;
    await ignoringChanges(() =>
      isUnused
        ? deleteJob(job, client, Job)
        : client.update(Job, { ...withOrphaned(job, name, false), spec }),
    );
  }
  return true;
}
