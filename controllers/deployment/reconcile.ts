/**
 * The Deployment controller. It keeps a Gantry Job in sync with each Deployment, maintains a ReplicaSet for
 * each revision, and reports the pods' state in the status of both. Only the job controller creates tasks and
 * performs the rolling update.
 */
import { Deployment, ReplicaSet } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { KeyMapping } from '../../client/controller.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import { createOwned, syncJob } from '../workloads/owned.ts';
import { countPods, sumOf } from '../workloads/pod-counts.ts';
import { type WorkloadContext, workloadController } from '../workloads/workload-controller.ts';
import {
  adoptSets,
  deploymentsFor,
  isAdoptedSet,
  isEmptied,
  resize,
  rolloutSizes,
} from './adopted-replica-sets.ts';
import { desiredJobSpec } from './decide-job.ts';
import { deploymentStatus } from './status.ts';
import { countsByVersion, syncReplicaSets } from './sync-replica-sets.ts';
import { currentVersion, hashOf, newVersion, revisionAnnotation, revisionFor } from './versions.ts';

export const deploymentController = () =>
  workloadController(Deployment, {
    name: 'deployment',
    versions: ReplicaSet,
    adopters: deploymentsFor as KeyMapping<KubeObject>,
    reconcile: reconcileDeployment,
  });

async function reconcileDeployment(
  deployment: Deployment,
  context: WorkloadContext,
): Promise<Deployment['status'] | undefined> {
  const { cache, client, clock, job, haveNetworks, podFacts } = context;
  if (await adoptSets(deployment, context)) return undefined;
  const all = cache(ReplicaSet).ownedBy(deployment);
  const earlier = all.filter((set) => isAdoptedSet(set, context) && !isEmptied(set));
  const current = currentVersion(
    deployment,
    all.filter((set) => !isAdoptedSet(set, context)),
  );
  if (!current && !(deployment.spec.paused && (job || earlier.length > 0))) {
    // The watch event for the new ReplicaSet triggers another reconcile.
    await createOwned(deployment, ReplicaSet, newVersion(deployment, all), client);
    return undefined;
  }
  const revision = revisionFor(current, all);
  if (current) await showRevision(deployment, revision, client);
  const facts = podFacts();
  const counts = countsByVersion(facts);
  const ofCurrent = (current && counts.get(hashOf(current))) ?? countPods([]);
  let replicas = deployment.spec.replicas;
  if (earlier.length > 0) {
    const sizes = rolloutSizes(deployment, earlier, ofCurrent);
    await resize(sizes.earlier, context);
    replicas = sizes.own;
  }
  const sized = { ...deployment, spec: { ...deployment.spec, replicas } };
  const spec = desiredJobSpec(sized, current, { job, haveNetworks });
  if (spec) await syncJob(deployment, { job, spec }, context);
  const versions = all.filter((set) => !earlier.includes(set));
  await syncReplicaSets(deployment, { versions, current, revision, counts, job }, client);
  return deploymentStatus({
    deployment,
    current,
    job,
    ofCurrent,
    all: sumOf([countPods(facts), ...earlier.map(({ status }) => status)]),
    nowMs: clock.now(),
  });
}

/** Sets the Deployment's revision annotation, which `kubectl rollout` reads. */
async function showRevision(deployment: Deployment, revision: bigint, client: Client): Promise<void> {
  if (deployment.metadata.annotations?.[revisionAnnotation] === String(revision)) return;
  const body = { metadata: { annotations: { [revisionAnnotation]: String(revision) } } };
  await ignoringChanges(() => client.patch(Deployment, deployment.metadata, { type: 'merge', body }));
}
