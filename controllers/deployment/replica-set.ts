/**
 * The controllers for ReplicationControllers and for standalone ReplicaSets. Each such object gets its own
 * Gantry Job. ReplicaSets that a Deployment created are handled by the Deployment controller.
 */
import { names } from '../../api/kinds/names.ts';
import { Job, ReplicaSet, ReplicationController, type Resource } from '../../api/kinds/resources.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import type { ControllerDefinition } from '../../client/controller.ts';
import { jobNamesOf, jobSpecOf, podHashLabel } from '../workloads/job-of.ts';
import { syncJob } from '../workloads/owned.ts';
import { countPods } from '../workloads/pod-counts.ts';
import { type WorkloadContext, workloadController } from '../workloads/workload-controller.ts';
import { adoptersOf, adoptPods, deleteSurplusPods, withAdopted } from './adopted-pods.ts';
import { replicaSetStatus } from './status.ts';

type Replicated = ReplicaSet | ReplicationController;

export const replicaSetController = () => controllerFor(ReplicaSet, 'replica-set');
export const replicationControllerController = () =>
  controllerFor(ReplicationController, 'replication-controller');

function controllerFor<T extends Replicated>(resource: Resource<T>, name: string): ControllerDefinition {
  const others = adoptersOf(resource);
  return workloadController(resource, { name, others, reconcile: reconcileReplicas });
}

/**
 * Returns a predicate that tests whether a Gantry Job, left behind by a deleted Deployment, is already
 * running this ReplicaSet's pods.
 *
 * Gantry runs a Deployment's pods through a Job, and the Deployment's ReplicaSets start no pods. Deleting the
 * Deployment with propagationPolicy Orphan leaves both the Job and the ReplicaSets behind. The Job keeps
 * running, and a new Deployment with the same name can adopt it.
 *
 * A ReplicaSet without an owner normally starts its own pods. It must not do so here, because they would
 * duplicate the Job's pods.
 */
function isOrphanedDeploymentJob({ metadata }: Replicated): (job: Job) => boolean {
  const hash = metadata.labels?.[podHashLabel];
  if (hash === undefined || !metadata.name.endsWith(`-${hash}`)) return () => false;
  const jobNames = jobNamesOf({
    kind: names.Deployment.kind,
    name: metadata.name.slice(0, -hash.length - 1),
  });
  return ({ metadata: { name }, spec }) =>
    jobNames.includes(name) && spec.template.metadata.labels?.[podHashLabel] === hash;
}

async function reconcileReplicas(
  set: Replicated,
  context: WorkloadContext,
): Promise<Replicated['status'] | undefined> {
  const { cache, job, haveNetworks, podFacts } = context;
  // Do not create pods for a ReplicaSet that a Deployment owns. Gantry runs each Deployment as a Gantry Job,
  // and that Job creates the pods.
  if (controllerOf(set) && !job) return undefined;
  if (!job && cache(Job).list(set.metadata.namespace).some(isOrphanedDeploymentJob(set))) return undefined;
  const { replicas: wanted, template, minReadySeconds = 0 } = set.spec;
  const adopted = await adoptPods(set, context);
  if (adopted.length > wanted) await deleteSurplusPods(adopted, wanted, context);
  const replicas = Math.max(0, wanted - adopted.length);
  const update = { minReadySeconds };
  if (!job)
    await syncJob(
      set,
      { job, spec: jobSpecOf({ workload: set, replicas, update, template, haveNetworks }) },
      context,
    );
  else if (job.spec.replicas !== replicas)
    // Update only the replica count of the Gantry Job that runs this ReplicaSet's pods. As in Kubernetes,
    // changing a ReplicaSet's template does not affect existing pods.
    await syncJob(set, { job, spec: { ...job.spec, replicas } }, context);
  return replicaSetStatus(set, withAdopted(countPods(podFacts()), adopted), job);
}
