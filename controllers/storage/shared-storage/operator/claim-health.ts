/** Shows the health of shared storage on each claim, because tenants cannot read kube-system. */
import { isDeepStrictEqual } from 'node:util';
import { PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import { replicasAnnotation, type SharedStatus } from '../../../../api/kinds/storage/shared-storage.ts';
import { type NewCondition, withCondition } from '../../../../api/meta/conditions.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import { sharedVolumeOf } from './volume-objects.ts';

/** `status` is undefined if Ceph does not respond. */
export async function reportOnClaims(
  status: SharedStatus | undefined,
  context: ReconcileContext,
): Promise<void> {
  for (const claim of context.cache(PersistentVolumeClaim).list()) {
    if (sharedVolumeOf(claim, context)) await ignoringChanges(() => reportOnClaim(claim, status, context));
  }
}

async function reportOnClaim(
  claim: PersistentVolumeClaim,
  status: SharedStatus | undefined,
  { client, clock, events }: ReconcileContext,
): Promise<void> {
  const condition = degradedCondition(status);
  const conditions = withCondition(claim.status.conditions, condition, clock.now());
  if (!isDeepStrictEqual(conditions, claim.status.conditions)) {
    await client.updateStatus(PersistentVolumeClaim, { ...claim, status: { ...claim.status, conditions } });
    if (condition.status === 'True')
      events.record(claim, { type: 'Warning', reason: 'VolumeDegraded', message: condition.message });
  }
  if (!status) return;
  const replicas = status.nodes
    .filter(({ state }) => state === 'Up' || state === 'Leaving')
    .map(({ name }) => name)
    .join();
  if (claim.metadata.annotations?.[replicasAnnotation] === replicas) return;
  const body = { metadata: { annotations: { [replicasAnnotation]: replicas } } };
  await client.patch(PersistentVolumeClaim, claim.metadata, { type: 'merge', body });
}

function degradedCondition(status: SharedStatus | undefined): NewCondition & { message: string } {
  const type = 'Degraded';
  if (!status?.isAvailable)
    return {
      type,
      status: 'True',
      reason: 'Unavailable',
      message: 'reads and writes wait for shared storage',
    };
  return status.isDegraded
    ? { type, status: 'True', reason: 'CopiesMissing', message: 'some data has fewer than three copies' }
    : { type, status: 'False', reason: 'Replicated', message: 'all data has three copies' };
}
