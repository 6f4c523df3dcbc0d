/**
 * Makes a task wait until its ReadWriteOnce shared volume is attached to this node, which happens only after Ceph
 * has fenced the previous node (controllers/storage/shared-storage/operator/attacher.ts).
 *
 * Invariant: a task writes only to a mount that existed while the volume was attached. The next detachment
 * therefore finds that mount in Ceph. An empty directory beside the mount point records this for a restarted agent.
 */
import { existsSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { VolumeAttachment } from '../../api/kinds/resources.ts';
import { attachmentName, type CsiVolumeId } from '../../api/kinds/storage/csi-volumes.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { doublingInterval, poll } from '../../lib/poll.ts';
import { withApiTimeout } from './api-timeout.ts';

export interface CephfsOptions {
  node: string;
  client: Pick<Client, 'get'>;
  clock: Clock;
}

interface AttachedMount {
  volume: CsiVolumeId;
  mountPoint: string;
  /** Mounts the volume, unless it is mounted. */
  mount: () => Promise<void>;
  /** Flushes the mount's buffered writes, and unmounts it. */
  unmount: () => Promise<void>;
  signal: AbortSignal;
}

/** How to poll the attachment. After the timeout, the task reports why it is waiting. */
const attachmentPolling = { intervalMs: doublingInterval(100, 1000), timeoutMs: 9500 };

/** The directory that records an attachment. It is never a mount point, because no volume's name has an underscore. */
const markerOf = (mountPoint: string): string => `${mountPoint}_attached`;

/** Removes the record of the attachment. Must be called whenever the mount ends. */
export function forgetAttachment(mountPoint: string): Promise<void> {
  return rm(markerOf(mountPoint), { recursive: true, force: true });
}

export async function mountWhileAttached(
  { volume, mountPoint, mount, unmount, signal }: AttachedMount,
  options: CephfsOptions,
): Promise<void> {
  const marker = markerOf(mountPoint);
  let uid: string | undefined;
  try {
    uid = await currentAttachment(volume, options);
  } catch (error) {
    // If the API server is unreachable, a container can still restart, provided that its earlier mount still exists.
    if (existsSync(marker)) await mount();
    if (existsSync(marker)) return;
    throw error;
  }
  // A previous task on this node has left a mount. End it, because the volume cannot be detached before that.
  if (uid === undefined && existsSync(marker)) await unmount();
  uid ??= await poll(() => currentAttachment(volume, options), {
    ...attachmentPolling,
    clock: options.clock,
    signal,
  });
  if (uid === undefined)
    throw new Error(
      `the volume is not attached to node ${options.node} yet; shared storage first makes sure that its previous node cannot write to it`,
    );
  await mount();
  if ((await currentAttachment(volume, options)) !== uid)
    throw new Error(`the volume was detached from node ${options.node} while it was being mounted`);
  await mkdir(marker, { recursive: true });
}

/** Returns the UID of the volume's attachment to this node, or undefined unless the volume is attached. */
async function currentAttachment(
  volume: CsiVolumeId,
  { node, client, clock }: CephfsOptions,
): Promise<string | undefined> {
  const request = client.get(VolumeAttachment, { name: attachmentName(volume, node) });
  const { metadata, status } = (await withApiTimeout(clock, request).catch(undefinedIfNotFound)) ?? {};
  return status?.attached && metadata?.deletionTimestamp === undefined ? metadata?.uid : undefined;
}
