/**
 * Grows the file system of a mounted CSI volume. The driver's external-resizer first grows the volume itself,
 * and then sets the claim's condition FileSystemResizePending. The agent reports in the claim's status, as the
 * kubelet does. Every node that has mounted a ReadWriteMany volume grows its own mount.
 */
import { PersistentVolume, PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import { csiSourceOf } from '../../../api/kinds/storage/csi-volumes.ts';
import { accessModeOf } from '../../../api/kinds/storage/volume-access.ts';
import { storageBytes } from '../../../api/kinds/storage/volume-size.ts';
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

/** The resizer sets this on a claim whose driver needs no call on the nodes. */
const notRequiredAnnotation = 'volume.kubernetes.io/node-expansion-not-required';

/**
 * `knownBytes` is the size that this node has mounted or last grown the file system to. Returns the new size, or
 * undefined if the file system has not grown.
 */
export async function expandIfNeeded(
  mounted: MountedClaim,
  knownBytes: number,
  context: ExpansionContext,
): Promise<number | undefined> {
  const claim = await context.client.get(PersistentVolumeClaim, mounted.claim);
  const isPending = isConditionTrue(claim.status.conditions, 'FileSystemResizePending');
  // The first node that grows the file system clears the condition, so other nodes must compare the capacity instead.
  const isBehind =
    accessModeOf(claim) === 'ReadWriteMany' &&
    storageBytes(claim.status.capacity ?? {}) > knownBytes &&
    mounted.capabilities.includes('EXPAND_VOLUME') &&
    claim.metadata.annotations?.[notRequiredAnnotation] === undefined;
  return isPending || isBehind ? expand(mounted, { claim, isPending }, context) : undefined;
}

async function expand(
  mounted: MountedClaim,
  { claim, isPending }: { claim: PersistentVolumeClaim; isPending: boolean },
  { client, events, clock }: ExpansionContext,
): Promise<number | undefined> {
  const { plugin, capabilities, location } = mounted;
  // Read the volume after the claim, because the resizer writes them in the opposite order.
  const volume = await client.get(PersistentVolume, { name: mounted.volume });
  const { storage = '0' } = volume.spec.capacity;
  const source = csiSourceOf(volume)!;
  // Each write fails if the claim has changed, for example because the resizer has begun another expansion.
  const write = async (status: ClaimStatus): Promise<void> => {
    if (isPending) claim = await client.updateStatus(PersistentVolumeClaim, { ...claim, status });
  };
  const fail = async (cause: string, isFinal: boolean): Promise<undefined> => {
    const message = `CSI driver ${source.driver} cannot grow the file system to ${storage}: ${cause}`;
    events.record(claim, { type: 'Warning', reason: 'FileSystemResizeFailed', message });
    const condition = { type: 'NodeResizeError', status: 'True', message } as const;
    await write({
      ...claim.status,
      conditions: withCondition(claim.status.conditions, condition, clock.now()),
      ...(isFinal ? { allocatedResourceStatuses: { storage: 'NodeResizeInfeasible' } } : {}),
    });
  };
  if (!capabilities.includes('EXPAND_VOLUME'))
    return fail('its node plugin does not have the capability EXPAND_VOLUME', true);
  if (claim.status.allocatedResourceStatuses?.['storage'] === 'NodeResizePending')
    await write({ ...claim.status, allocatedResourceStatuses: { storage: 'NodeResizeInProgress' } });
  try {
    await plugin('NodeExpandVolume', {
      ...location,
      capacityRange: { requiredBytes: wholeUnits(storage) },
      volumeCapability: volumeCapability(volume, capabilities),
      secrets: await readSecrets(client, source.nodeExpandSecretRef),
    });
  } catch (error) {
    if (hasStatus(error, 'CANCELLED')) return undefined;
    return fail(messageOf(error), hasStatus(error, 'INVALID_ARGUMENT', 'OUT_OF_RANGE', 'NOT_FOUND'));
  }
  await write(expandedStatus(claim.status, storage));
  const message = `the file system now holds ${storage}`;
  events.record(claim, { type: 'Normal', reason: 'FileSystemResizeSuccessful', message });
  return storageBytes(volume.spec.capacity);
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
