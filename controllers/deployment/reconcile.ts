/**
 * The Deployment controller: keeps a Job in step with each Deployment, a ReplicaSet for each of its versions, and brings
 * back into their status what became of the pods. The job controller alone makes tasks, and replaces them step by step.
 */
import { Deployment, ReplicaSet } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { KeyMapping } from '../../client/controller.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import { createOwned, keepJob } from '../workloads/owned.ts';
import { countPods, sumOf } from '../workloads/pod-counts.ts';
import { type WorkloadContext, workloadController } from '../workloads/workload-controller.ts';
import { wantedJobSpec } from './decide-job.ts';
import { adoptSets, deploymentsFor, isEarlier, isEmptied, resize, sizesDuring } from './earlier-sets.ts';
import { countsByVersion, keepVersions } from './keep-versions.ts';
import { deploymentStatus } from './status.ts';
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
  const earlier = all.filter((set) => isEarlier(set, context) && !isEmptied(set));
  const current = currentVersion(
    deployment,
    all.filter((set) => !isEarlier(set, context)),
  );
  if (!current && !(deployment.spec.paused && (job || earlier.length > 0))) {
    // Its event brings the Deployment back here.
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
    const sizes = sizesDuring(deployment, earlier, ofCurrent);
    await resize(sizes.earlier, context);
    replicas = sizes.own;
  }
  const sized = { ...deployment, spec: { ...deployment.spec, replicas } };
  const spec = wantedJobSpec(sized, current, { job, haveNetworks });
  if (spec) await keepJob(deployment, { job, spec }, context);
  const versions = all.filter((set) => !earlier.includes(set));
  await keepVersions(deployment, { versions, current, revision, counts, job }, client);
  return deploymentStatus({
    deployment,
    current,
    job,
    ofCurrent,
    all: sumOf([countPods(facts), ...earlier.map(({ status }) => status)]),
    nowMs: clock.now(),
  });
}

/** The Deployment shows the number of its version, by which `kubectl rollout` names it. */
async function showRevision(deployment: Deployment, revision: bigint, client: Client): Promise<void> {
  if (deployment.metadata.annotations?.[revisionAnnotation] === String(revision)) return;
  const body = { metadata: { annotations: { [revisionAnnotation]: String(revision) } } };
  await ignoringChanges(() => client.patch(Deployment, deployment.metadata, { type: 'merge', body }));
}
