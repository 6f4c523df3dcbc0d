/** `gantry volume backup` backs up one claim and waits for the result. */
import { fitsCondition } from '../../api/kinds/backups/backup-names.ts';
import { PersistentVolumeClaim, type VolumeBackup } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import { startBackup, untilBackedUp } from '../../operations/volumes/back-up.ts';
import type { CommandFunction } from '../command.ts';

export const backUpVolume: CommandFunction<{ target?: string }> = async (
  context,
  [name = ''],
  { target },
) => {
  const { io, clock, signal } = context;
  const { client, namespace } = await context.session();
  const claim = await client.get(PersistentVolumeClaim, { namespace, name: claimNameOf(name) });
  const started = await startBackup(client, claim, { targetName: target });
  const backup = await untilBackedUp(client, started, {
    clock,
    signal,
    onProgress: (text) => io.err(`${text}\n`),
  });
  const isComplete = backup.status.phase === 'Completed';
  io[isComplete ? 'out' : 'err'](`${describeResult(backup)}\n`);
  return isComplete ? 0 : 1;
};

/** Accepts a claim's name with or without its kind. */
export function claimNameOf(text: string): string {
  return text.replace(/^(?:pvc|persistentvolumeclaims?)\//, '');
}

export function describeResult({ metadata, status }: VolumeBackup): string {
  const { phase, sizeBytes = 0, addedBytes = 0, verifiedPercent, conditions } = status;
  const { reason, message } = conditionOf(conditions, 'Ready') ?? {};
  const size = conditionOf(conditions, fitsCondition);
  return phase === 'Completed'
    ? `volumebackup/${metadata.name} completed: ${formatMebibytes(sizeBytes)} of files, ${formatMebibytes(addedBytes)} added, ${verifiedPercent}% of the stored data verified${size ? `\nwarning: ${size.message}` : ''}`
    : `volumebackup/${metadata.name} failed (${reason}): ${message}`;
}
