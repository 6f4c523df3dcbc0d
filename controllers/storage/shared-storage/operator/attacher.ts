/**
 * The operator's controller for the VolumeAttachments of ReadWriteOnce shared volumes. A node's tasks write to such
 * a volume only while it is attached to the node, and the attach controller creates one attachment at a time.
 *
 * Invariant: an attachment disappears only after Ceph has confirmed that its node has no mount of the volume.
 */
import { Node, VolumeAttachment } from '../../../../api/kinds/resources.ts';
import { sharedProvisioner } from '../../../../api/kinds/storage/shared-storage.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import { withoutFinalizer } from '../../../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import type { Ceph } from './ceph.ts';
import { evictMount, listMounts, type Mount } from './mounts.ts';

/**
 * Finalizer on VolumeAttachment, set by the shared storage operator. Keeps the attachment until Ceph has confirmed
 * that the node has no mount of the volume.
 */
const fenceFinalizer = 'gantry.dev/fence';
/** How long a ready node gets to flush its writes and unmount the volume, before the operator evicts the mount. */
const unmountMs = 60_000;
const recheckMs = 2000;

export function attacherController(ceph: Ceph): ControllerDefinition {
  return controller(VolumeAttachment)
    .when(({ object }) => object.spec.attacher === sharedProvisioner)
    .reads(Node)
    .options({ name: 'shared-attacher', concurrency: 4, backoff: { baseMs: 1000, maxMs: 5000 } })
    .reconcile((attachment, context) =>
      attachment.metadata.deletionTimestamp === undefined
        ? ignoringChanges(() => attach(attachment, context))
        : detach(attachment, ceph, context),
    );
}

async function attach(attachment: VolumeAttachment, { client }: ReconcileContext): Promise<void> {
  const { metadata, status } = attachment;
  const { finalizers = [] } = metadata;
  if (!finalizers.includes(fenceFinalizer))
    await client.update(VolumeAttachment, {
      ...attachment,
      metadata: { ...metadata, finalizers: [...finalizers, fenceFinalizer] },
    });
  else if (!status?.attached)
    await client.updateStatus(VolumeAttachment, { ...attachment, status: { attached: true } });
}

async function detach(
  attachment: VolumeAttachment,
  ceph: Ceph,
  { cache, client, clock }: ReconcileContext,
): Promise<Result | undefined> {
  const { metadata, spec, status } = attachment;
  if (!metadata.finalizers?.includes(fenceFinalizer)) return undefined;
  const ownMounts = async (): Promise<Mount[]> =>
    (await listMounts(ceph)).filter(
      ({ node, volume }) => node === spec.nodeName && volume === spec.source.persistentVolumeName,
    );
  const mayUnmount =
    isConditionTrue(cache(Node).get(spec.nodeName)?.status.conditions, 'Ready') &&
    clock.now() < Date.parse(metadata.deletionTimestamp ?? '') + unmountMs;
  try {
    const mounts = await ownMounts();
    if (mounts.length > 0) {
      if (mayUnmount) return { requeueAfterMs: recheckMs };
      for (const mount of mounts) await evictMount(ceph, mount);
      if ((await ownMounts()).length > 0)
        throw new Error(`Ceph still lists a mount on node ${spec.nodeName}`);
    }
  } catch (error) {
    const detachError = { message: messageOf(error) };
    if (detachError.message !== status?.detachError?.message)
      await ignoringChanges(() =>
        client.updateStatus(VolumeAttachment, { ...attachment, status: { ...status, detachError } }),
      );
    throw error;
  }
  return ignoringChanges(() => client.update(VolumeAttachment, withoutFinalizer(attachment, fenceFinalizer)));
}
