/**
 * Updates a Deployment's ReplicaSets with the revision numbers, replica counts and statuses that Kubernetes
 * clients expect, and deletes old ReplicaSets.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Deployment, type Job, ReplicaSet } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import type { TaskFacts } from '../job/task-facts.ts';
import { podHashLabel } from '../workloads/job-of.ts';
import { countPods, type PodCounts } from '../workloads/pod-counts.ts';
import { replicaSetStatus } from './status.ts';
import { annotationsFor, hashOf, outdatedVersions, sizeAnnotations } from './versions.ts';

/** Pod counts keyed by the pod-template-hash label. Revisions without pods have no entry. */
export type CountsByVersion = ReadonlyMap<string, PodCounts>;

export function countsByVersion(facts: readonly TaskFacts[]): CountsByVersion {
  const pods = new Map<string, TaskFacts[]>();
  for (const fact of facts) {
    const hash = fact.task.metadata.labels?.[podHashLabel] ?? '';
    const known = pods.get(hash);
    if (known) known.push(fact);
    else pods.set(hash, [fact]);
  }
  return new Map([...pods].map(([hash, ofVersion]) => [hash, countPods(ofVersion)]));
}

interface Versions {
  versions: readonly ReplicaSet[];
  current: ReplicaSet | undefined;
  /** The revision number of the `current` ReplicaSet. */
  revision: bigint;
  counts: CountsByVersion;
  /** The Gantry Job that creates the pods of the `current` ReplicaSet. */
  job: Job | undefined;
}

export async function syncReplicaSets(
  deployment: Deployment,
  state: Versions,
  client: Client,
): Promise<void> {
  const { versions, current, counts, job } = state;
  const old = versions.filter((version) => version !== current);
  const outdated = outdatedVersions(deployment, old, (version) => counts.has(hashOf(version)));
  for (const version of versions) {
    if (outdated.includes(version)) {
      await ignoringChanges(() => client.delete(ReplicaSet, version.metadata));
      continue;
    }
    const wanted = desiredReplicaSet(deployment, version, state);
    if (!isDeepStrictEqual(wanted, version)) {
      await ignoringChanges(() => client.update(ReplicaSet, wanted));
      // Skip this ReplicaSet's status for now. The ReplicaSet was just updated, and the watch event for that
      // update triggers another reconcile, which writes the status.
      continue;
    }
    const ofVersion = counts.get(hashOf(version)) ?? countPods([]);
    const status = replicaSetStatus(version, ofVersion, version === current ? job : undefined);
    if (!isDeepStrictEqual(status, version.status))
      await ignoringChanges(() => client.updateStatus(ReplicaSet, { ...version, status }));
  }
}

function desiredReplicaSet(
  deployment: Deployment,
  version: ReplicaSet,
  { current, revision, counts }: Versions,
): ReplicaSet {
  const { metadata, spec } = version;
  const hash = hashOf(version);
  const pods = counts.get(hash)?.replicas ?? 0;
  if (version !== current) {
    const size = pods > 0 ? sizeAnnotations(deployment.spec) : {};
    const annotations = { ...metadata.annotations, ...size };
    return { ...version, metadata: { ...metadata, annotations }, spec: { ...spec, replicas: pods } };
  }
  // In Gantry, a Deployment's ReplicaSets create no pods. They only mirror the rollout for Kubernetes
  // clients. So during a rollout, the new ReplicaSet's spec.replicas follows the number of new pods that
  // exist. Once the old pods are gone, it equals the Deployment's spec.replicas.
  const isAlone = [...counts].every(([other, { replicas }]) => other === hash || replicas === 0);
  const replicas = isAlone ? deployment.spec.replicas : pods;
  const annotations = annotationsFor(deployment, revision, version);
  return { ...version, metadata: { ...metadata, annotations }, spec: { ...spec, replicas } };
}
