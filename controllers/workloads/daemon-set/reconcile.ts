/**
 * The DaemonSet controller. It keeps a Gantry Job of type PerNode in sync with each DaemonSet, maintains a
 * ControllerRevision for each pod template, and reports the pods' state in the DaemonSet's status.
 */
import { isDeepStrictEqual } from 'node:util';
import { ControllerRevision, DaemonSet, type Job, Node } from '../../../api/kinds/resources.ts';
import type { Draft } from '../../../client/client.ts';
import { asKnownTo, jobSpecOf, revisionLabel } from '../kubernetes/job-of.ts';
import { dropOldRevisions, newestRevision } from '../kubernetes/revisions.ts';
import { type Desired, type WorkloadContext, workloadController } from '../kubernetes/workload-controller.ts';
import { daemonSetStatus } from './status.ts';

type JobSpec = NonNullable<Draft<Job>['spec']>;

export const daemonSetController = () =>
  workloadController(DaemonSet, {
    name: 'daemon-set',
    watchesNodes: true,
    reconcile: reconcileDaemonSet,
  });

async function reconcileDaemonSet(
  set: DaemonSet,
  { cache, client, job, haveNetworks, facts }: WorkloadContext,
): Promise<Desired<DaemonSet> | undefined> {
  const revisions = cache(ControllerRevision).ownedBy(set);
  const numbering = { resource: DaemonSet, revisions, hashLabel: revisionLabel };
  const current = await newestRevision(set, numbering, client);
  // The newest ControllerRevision did not match the DaemonSet's template, so the call above made a write to
  // fix that. Stop here. The watch event for that write triggers another reconcile.
  if (!current) return undefined;
  const hash = current.metadata.labels?.[revisionLabel] ?? '';
  const status = daemonSetStatus(set, { facts, nodes: cache(Node).list(), hash });
  const spec = desiredJobSpec(set, hash, { job, haveNetworks });
  const inUse = new Set([hash, ...facts.map(({ task }) => task.metadata.labels?.[revisionLabel])]);
  const unused = revisions.filter(({ metadata }) => !inUse.has(metadata.labels?.[revisionLabel]));
  // As in Kubernetes, the old revisions that are in use count toward the limit of a DaemonSet.
  const revisionHistoryLimit = Math.max(
    0,
    set.spec.revisionHistoryLimit - (revisions.length - 1 - unused.length),
  );
  // Until the job is adopted, the revisions of its pods are unknown.
  if (job) await dropOldRevisions({ ...set, spec: { ...set.spec, revisionHistoryLimit } }, unused, client);
  return { spec, status };
}

/** Returns the desired spec of the DaemonSet's Gantry Job, or undefined if the job is already up to date. */
function desiredJobSpec(
  set: DaemonSet,
  hash: string,
  { job, haveNetworks }: { job: Job | undefined; haveNetworks: boolean },
): JobSpec | undefined {
  const { template, updateStrategy, minReadySeconds = 0 } = set.spec;
  const onDelete = updateStrategy.type === 'OnDelete';
  const update = { ...updateStrategy.rollingUpdate, minReadySeconds, onDelete };
  if (job?.spec.template.metadata.labels?.[revisionLabel] !== hash) {
    const labels = { ...template.metadata.labels, [revisionLabel]: hash };
    const labelled = { ...template, metadata: { ...template.metadata, labels } };
    return jobSpecOf({ workload: asKnownTo(job, set), update, template: labelled, haveNetworks });
  }
  const isInStep = isDeepStrictEqual({ ...job.spec.update, ...update }, job.spec.update);
  return isInStep ? undefined : { ...job.spec, update };
}
