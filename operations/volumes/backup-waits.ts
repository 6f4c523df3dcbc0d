/** Waits for a backup, a restore or the check of a target, and reports the messages of its condition meanwhile. */
import { isUnconfirmed } from '../../api/kinds/backups/backup-names.ts';
import { unconfirmedReason } from '../../api/kinds/backups/unconfirmed-backup.ts';
import { VolumeBackup } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { type Condition, conditionOf } from '../../api/meta/conditions.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { type WaitTarget, waitForObject } from '../objects/object-wait.ts';

export interface Waiting {
  clock: Clock;
  signal: AbortSignal;
  onProgress?: (message: string) => void;
}

interface Awaited<T extends KubeObject> extends WaitTarget<T> {
  isDone(object: T): boolean;
  /** The type of the condition that reports progress. Defaults to Ready. */
  condition?: string;
}

/** Waits without a timeout, because the time depends on the amount of data. Throws if the object is deleted. */
export async function untilEnded<T extends KubeObject & { status: { conditions?: Condition[] } }>(
  client: Client,
  { isDone, condition = 'Ready', ...target }: Awaited<T>,
  { clock, signal, onProgress }: Waiting,
): Promise<T> {
  const name = `${target.resource.kind.toLowerCase()}/${target.key.name}`;
  let reported: string | undefined;
  const hasEnded = (object: T | undefined): boolean => {
    if (!object || object.metadata.deletionTimestamp) throw new ApiError('Conflict', `${name} was deleted`);
    if (isDone(object)) return true;
    const { message } = conditionOf(object.status.conditions, condition) ?? {};
    if (message !== undefined && message !== reported) onProgress?.(message);
    reported = message;
    return false;
  };
  const waitingFor = `${name}, which continues in the cluster`;
  return (await waitForObject(client, target, hasEnded, { clock, signal, timeoutMs: Infinity, waitingFor }))!;
}

/**
 * Waits until the controller has looked for the backup in its target, or reports why it cannot. Returns undefined
 * if the backup is deleted meanwhile, which retention may do as soon as the backup is confirmed.
 */
export function untilConfirmed(
  client: Client,
  { metadata }: VolumeBackup,
  { clock, signal }: Waiting,
): Promise<VolumeBackup | undefined> {
  const isDone = (backup: VolumeBackup | undefined): boolean => {
    const { reason = unconfirmedReason } = conditionOf(backup?.status.conditions, 'Ready') ?? {};
    return !backup || !isUnconfirmed(backup) || reason !== unconfirmedReason;
  };
  const options = {
    clock,
    signal,
    timeoutMs: Infinity,
    waitingFor: `the confirmation of backup ${metadata.name}`,
  };
  return waitForObject(client, { resource: VolumeBackup, key: metadata }, isDone, options);
}
