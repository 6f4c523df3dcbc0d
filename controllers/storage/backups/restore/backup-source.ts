/** A VolumeBackup as the data source of a new claim (controllers/storage/volumes/populate). */
import { BackupTarget, Namespace, VolumeBackup } from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { resourceAmounts } from '../../../../api/meta/quantity.ts';
import type { DataSource } from '../../volumes/populate/source.ts';
import { targetNotFound } from '../claim-facts.ts';
import { directoryOf, restoreWork } from '../restic-tasks.ts';
import { saveTaskSecret } from '../task-secret.ts';

export const backupSource: DataSource<VolumeBackup> = {
  resource: VolumeBackup,
  reads: [BackupTarget],
  resolve(backup, { cache }) {
    const { metadata, spec, status } = backup;
    if (status.phase !== 'Completed') {
      const message = `VolumeBackup ${JSON.stringify(metadata.name)} is ${status.phase}, not Completed`;
      return { reason: 'SourceNotReady', message };
    }
    const target = cache(BackupTarget).get(spec.targetName);
    if (!target) return targetNotFound(spec.targetName);
    const { reason = '', message = '' } = conditionOf(target.status.conditions, 'Ready') ?? {};
    if (reason === 'SecretNotFound' || reason === 'InvalidSecret') return { reason, message };
    const { storage: claimBytes = 0 } = resourceAmounts({ storage: status.claim?.storage ?? '0' });
    return {
      // Sparse files and hard links can make the files' total size exceed that of their volume.
      bytes: Math.min(status.restoreBytes ?? status.sizeBytes ?? 0, claimBytes),
      isEncrypted: status.claim?.encrypted ?? false,
      async work({ node, volume }, { client }) {
        const namespace = await client.get(Namespace, { name: metadata.namespace ?? '' });
        const place = { target, directory: directoryOf(backup, namespace), node };
        await saveTaskSecret(client, place);
        return restoreWork(backup, volume, place);
      },
    };
  },
};
