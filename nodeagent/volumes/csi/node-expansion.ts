/**
 * Grows the file system of a mounted CSI volume. The driver's external-resizer first grows the volume itself,
 * and then sets the claim's condition FileSystemResizePending. The agent reports in the claim's status, as the
 * kubelet does.
 */
import { PersistentVolume, PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import { csiSourceOf } from '../../../api/kinds/storage/csi-volumes.ts';
import { isConditionTrue, withCondition } from '../../../api/meta/conditions.ts';
import { wholeUnits } from '../../../api/meta/quantity.ts';
import type { Client } from '../../../client/client.ts';
import type { EventRecorder } from '../../../client/event-recorder.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { hasStatus, type MountedClaim } from './csi-api.ts';
import { volumeCapability } from './publish-request.ts';
import { readSecrets } from './volume-objects.ts';

interface ExpansionContext {
  client: Client;
  events: Pick<EventRecorder, 'record'>;
  clock: Clock;
}

type ClaimStatus = PersistentVolumeClaim['status'];

/** Returns whether the file system has grown. */
export async function expandIfPending(mounted: MountedClaim, context: ExpansionContext): Promise<boolean> {
  const { client, events, clock } = context;
  const { plugin, capabilities, location } = mounted;
  if (!capabilities.includes('EXPAND_VOLUME')) return false;
  let claim = await client.get(PersistentVolumeClaim, mounted.claim);
  if (!isConditionTrue(claim.status.conditions, 'FileSystemResizePending')) return false;
  // Read the volume after the claim, because the resizer writes them in the opposite order.
  const volume = await client.get(PersistentVolume, { name: mounted.volume });
  const { storage = '0' } = volume.spec.capacity;
  const source = csiSourceOf(volume)!;
  // Each write fails if the claim has changed, for example because the resizer has begun another expansion.
  const write = (status: ClaimStatus) => client.updateStatus(PersistentVolumeClaim, { ...claim, status });
  if (claim.status.allocatedResourceStatuses?.['storage'] === 'NodeResizePending')
    claim = await write({ ...claim.status, allocatedResourceStatuses: { storage: 'NodeResizeInProgress' } });
  try {
    await plugin('NodeExpandVolume', {
      ...location,
      capacityRange: { requiredBytes: wholeUnits(storage) },
      volumeCapability: volumeCapability(volume, capabilities),
      secrets: await readSecrets(client, source.nodeExpandSecretRef),
    });
  } catch (error) {
    if (hasStatus(error, 'CANCELLED')) return false;
    const message = `CSI driver ${source.driver} cannot grow the file system to ${storage}: ${messageOf(error)}`;
    events.record(claim, { type: 'Warning', reason: 'FileSystemResizeFailed', message });
    const condition = { type: 'NodeResizeError', status: 'True', message } as const;
    const isFinal = hasStatus(error, 'INVALID_ARGUMENT', 'OUT_OF_RANGE', 'NOT_FOUND');
    await write({
      ...claim.status,
      conditions: withCondition(claim.status.conditions, condition, clock.now()),
      ...(isFinal ? { allocatedResourceStatuses: { storage: 'NodeResizeInfeasible' } } : {}),
    });
    return false;
  }
  await write(expandedStatus(claim.status, storage));
  const message = `the file system now holds ${storage}`;
  events.record(claim, { type: 'Normal', reason: 'FileSystemResizeSuccessful', message });
  return true;
}

function expandedStatus(status: ClaimStatus, storage: string): ClaimStatus {
  const { allocatedResourceStatuses: _progress, conditions = [], ...rest } = status;
  const finished = ['Resizing', 'FileSystemResizePending', 'NodeResizeError'];
  const kept = conditions.filter(({ type }) => !finished.includes(type));
  return {
    ...rest,
    capacity: { ...rest.capacity, storage },
    ...(kept.length > 0 ? { conditions: kept } : {}),
  };
}
