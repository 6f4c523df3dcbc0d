/**
 * Implements `kubectl delete --cascade=orphan` for Kubernetes workloads. Their pods belong to a Gantry Job,
 * which would go on replacing them, so the garbage collector marks the job as orphaned before the workload is deleted.
 */
import { withOrphaned } from '../../../api/kinds/jobs/orphaned-pods.ts';
import { Deployment, Job } from '../../../api/kinds/resources.ts';
import { jobOwnerKinds } from '../../../api/kinds/resources-by-trait.ts';
import { controllerOf, type KubeObject } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';

/** A Deployment is left out, because its ReplicaSets go on managing the pods without it. */
const podOwners = jobOwnerKinds.filter((kind) => kind !== Deployment);

/** Marks the pods of `owner` as orphaned, if it is a workload. Throws ApiError Conflict if a job changes. */
export async function markPodsOrphaned(owner: KubeObject, client: Client): Promise<void> {
  if (!podOwners.some(({ apiVersion, kind }) => kind === owner.kind && apiVersion === owner.apiVersion))
    return;
  const { namespace = '', name, uid } = owner.metadata;
  for (const job of (await client.list(Job, { namespace })).items) {
    const runsPods =
      controllerOf(job)?.uid === uid || job.spec.update.replicaSets?.some((set) => set.uid === uid);
    const marked = runsPods ? withOrphaned(job, name, true) : job;
    if (marked !== job) await client.update(Job, marked);
  }
}
