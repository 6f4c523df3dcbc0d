/**
 * Decides when to attach a CSI volume to a node and when to detach it. A driver's external-attacher does the
 * work: it attaches the volume when a VolumeAttachment appears, and keeps a deleted VolumeAttachment until the
 * volume is detached. Pure functions.
 *
 * Invariant: a ReadWriteOnce volume has at most one VolumeAttachment, including those that are being deleted.
 */
import type { Node, PersistentVolume, VolumeAttachment } from '../../../api/kinds/resources.ts';
import { attachmentName, parseUniqueVolumeName } from '../../../api/kinds/storage/csi-volumes.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';

/** The taint with which an administrator states that a node's machine is powered off. */
export const outOfServiceTaint = 'node.kubernetes.io/out-of-service';

export function isOutOfService({ spec, status }: Node): boolean {
  const isTainted = (spec.taints ?? []).some(({ key }) => key === outOfServiceTaint);
  return isTainted && !isConditionTrue(status.conditions, 'Ready');
}

export interface AttachDecision {
  attach: string[];
  /** The nodes that must wait until the volume is detached from another node. */
  waiting: string[];
}

/** `wanted` lists the nodes whose tasks need the volume, the node of the oldest task first. */
export function decideAttach(
  { spec: { accessModes, csi } }: PersistentVolume,
  wanted: readonly string[],
  attachments: readonly VolumeAttachment[],
): AttachDecision {
  const missing = wanted.filter((node) => !attachments.some(({ spec }) => spec.nodeName === node));
  if (accessModes.includes('ReadWriteMany') || (csi && accessModes.includes('ReadOnlyMany')))
    return { attach: missing, waiting: [] };
  const free = attachments.length === 0 ? 1 : 0;
  return { attach: missing.slice(0, free), waiting: missing.slice(free) };
}

/** Explains to the owner of a task why a ReadWriteOnce volume is not attached to the task's node. */
export function multiAttachMessage(volume: string, { metadata, spec, status }: VolumeAttachment): string {
  const start = `volume ${volume} can be attached to only one node, and is attached to ${spec.nodeName}`;
  if (metadata.deletionTimestamp === undefined)
    return `${start}; it is detached when that node has unmounted it, is deleted, or has the taint ${outOfServiceTaint}`;
  const error = status?.detachError?.message;
  return `${start}; driver ${spec.attacher} ${error ? `failed to detach it: ${error}` : 'is detaching it'}`;
}

export interface NodeAttachment {
  attachment: VolumeAttachment;
  /** The unique name of the volume. Undefined if its PersistentVolume no longer exists. */
  volume: string | undefined;
  /** Whether an active task on the node uses the volume. */
  isNeeded: boolean;
}

export interface DetachDecision {
  detach: VolumeAttachment[];
  /** The unique names of the volumes that remain attached, for the node's `status.volumesAttached`. */
  attached: string[];
}

/** Keeps the transaction that deletes attachments below the API server's limit. */
const maxDetached = 50;

/** `node` is undefined if the node has been deleted. */
export function decideDetach(node: Node | undefined, all: readonly NodeAttachment[]): DetachDecision {
  const live = all.filter(({ attachment }) => attachment.metadata.deletionTimestamp === undefined);
  const attached = live.filter(({ attachment, volume }) => attachment.status?.attached && volume);
  const detached = (node && !isOutOfService(node) ? unused(node, live, attached) : live).slice(
    0,
    maxDetached,
  );
  return {
    detach: detached.map(({ attachment }) => attachment),
    attached: attached.flatMap((one) => (detached.includes(one) ? [] : (one.volume ?? []))).sort(),
  };
}

function unused(
  node: Node,
  live: readonly NodeAttachment[],
  attached: readonly NodeAttachment[],
): NodeAttachment[] {
  const inUse = (node.status.volumesInUse ?? [])
    .flatMap((name) => parseUniqueVolumeName(name) ?? [])
    .map((volume) => attachmentName(volume, node.metadata.name));
  const listed = listedVolumes(node);
  // Detach a volume only once it is in the node's `volumesAttached`. The transaction then also updates the Node,
  // and so fails if the agent has meanwhile reported the volume as in use.
  const isSettled = (one: NodeAttachment): boolean => !attached.includes(one) || listed.includes(one.volume!);
  return live.filter(
    (one) => !one.isNeeded && !inUse.includes(one.attachment.metadata.name) && isSettled(one),
  );
}

export function listedVolumes({ status: { volumesAttached = [] } }: Node): string[] {
  return volumesAttached.map((volume) => String((volume as { name?: unknown }).name));
}
