/** Finds the member cluster that started a job between a backup of the hub and its restore. It does no I/O. */
import { servesNamespace } from '../../../api/kinds/fleet/member-state.ts';
import { Job, type MemberCluster } from '../../../api/kinds/resources.ts';
import type { MemberPool } from '../members/pool.ts';
import { copyResources, isStartedCopyOf } from './copy.ts';
import { assignedStatus, committedStatus, unassignedStatus, waitingStatus } from './status.ts';

/** Returns a status that adopts the job's started copy. If no member has such a copy, the job is placed again. */
export function restoredStatus(
  job: Job,
  clusters: readonly MemberCluster[],
  pool: MemberPool,
  nowMs: number,
): Job['status'] {
  // Ignore `spec.placement` in the search, because a member's labels or cost may have changed since the backup.
  const names = clusters
    .filter((cluster) => servesNamespace(cluster, job.metadata.namespace))
    .map(({ metadata }) => metadata.name);
  for (const member of names.flatMap((name) => pool.ready(name) ?? []))
    for (const resource of copyResources) {
      const copy = member.cached(resource, job.metadata);
      if (!copy || !isStartedCopyOf(copy, job)) continue;
      const apiVersion = resource === Job ? 'gantry.dev/v1' : 'batch/v1';
      const status = assignedStatus(
        job,
        { cluster: member.name, clusterId: member.clusterId, apiVersion },
        nowMs,
      );
      return committedStatus({ ...job, status }, copy, nowMs);
    }
  const [unchecked] = names.filter((name) => !pool.ready(name)).sort();
  if (unchecked === undefined) return unassignedStatus(job, nowMs);
  const message = `the job was restored from a backup, and may already run in member cluster ${unchecked}, which is not ready; wait for the member, or remove it`;
  return waitingStatus(job, { reason: 'MemberUnavailable', message }, nowMs);
}
