/**
 * Decrypts the Secrets in a backup. A backup contains Secrets in the encrypted form in which they were stored
 * (docs/design/0037). They are decrypted before the restore changes anything. The store then re-encrypts them
 * with its own key.
 */
import { someNames } from '../../../lib/name-list.ts';
import { names } from '../../kinds/names.ts';
import type { PersistentVolume, VolumeSnapshotContent } from '../../kinds/resources.ts';
import { volumeNameOfKey } from '../../kinds/storage/encrypted-volume.ts';
import { holdsSnapshot } from '../../kinds/storage/volume-names.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Backup, BackupEntry } from '../../meta/backup-file.ts';
import { encryptionKeyIdOf } from '../../meta/encryption-header.ts';
import type { RestoreChange } from '../../meta/restore-report.ts';
import type { Backend } from '../call.ts';
import { registryPrefix, storeKey } from '../objects/keys.ts';
import { isMachineRecord } from './machine-records.ts';

export interface DecryptOptions {
  /**
   * Whether to skip Secrets that cannot be decrypted, instead of failing. The cluster's current copy of a
   * skipped Secret stays unchanged.
   */
  withoutSecrets: boolean;
  /** If set, only this namespace is restored, and the Secrets of other namespaces need no decryption key. */
  namespace?: string | undefined;
}

export interface DecryptedBackup extends Backup {
  /** The Secrets that were left out because their key is missing. */
  skipped: RestoreChange[];
}

/**
 * Returns the backup with its Secrets decrypted. Throws ApiError Conflict with the IDs of any missing keys.
 * Historical versions of Secrets that cannot be decrypted are dropped.
 */
export async function decryptEntries(
  { secretKeys, store }: Pick<Backend, 'secretKeys' | 'store'>,
  { entries: all, ...head }: Backup,
  { withoutSecrets, namespace }: DecryptOptions,
): Promise<DecryptedBackup> {
  const entries = namespace === undefined ? all : entriesFor(namespace, all);
  const sealed = entries.flatMap(({ value }) => encryptionKeyIdOf(value) ?? []);
  await secretKeys?.find([...new Set(sealed)]);
  const opened = entries.map(({ key, value }) => ({ key, value: openedBy(secretKeys, { key, value }) }));
  const undecryptable = entries.filter(({ key }, at) => !opened[at]?.value && key.startsWith(registryPrefix));
  if (undecryptable.length > 0 && !withoutSecrets) throw missingKeys(undecryptable);
  const present = undecryptable.map(async ({ key }) => (await store.get(key)).kv);
  const kept = (await Promise.all(present)).flatMap((kv) => (kv ? { key: kv.key, value: kv.value } : []));
  return {
    ...head,
    entries: [...opened.filter((entry): entry is BackupEntry => entry.value !== undefined), ...kept],
    skipped: undecryptable.filter(({ key }) => !isMachineRecord(key, true)).map(skippedSecret),
  };
}

/** Leaves out the encrypted entries of other namespaces, but not the keys of this namespace's volumes. */
function entriesFor(namespace: string, all: readonly BackupEntry[]): BackupEntry[] {
  const values = new Map(all.map(({ key, value }) => [key, value]));
  const read = <T>(key: string): T | undefined =>
    JSON.parse(values.get(key)?.toString() ?? 'null') ?? undefined;
  const namespaceOfVolume = (name: string): string | undefined => {
    const volume = read<PersistentVolume>(storeKey(names.PersistentVolume, name));
    const holder = volume?.spec.claimRef;
    if (!volume || !holdsSnapshot(volume)) return holder?.namespace;
    const content = read<VolumeSnapshotContent>(storeKey(names.VolumeSnapshotContent, holder?.name ?? ''));
    return content?.spec.volumeSnapshotRef.namespace;
  };
  return all.filter(({ key, value }) => {
    const [own, name = ''] = key.split('/').slice(-2);
    if (encryptionKeyIdOf(value) === undefined || own === namespace) return true;
    const volume = volumeNameOfKey({ namespace: own, name });
    return volume !== undefined && namespaceOfVolume(volume) === namespace;
  });
}

function skippedSecret({ key, value }: BackupEntry): RestoreChange {
  const [namespace, name = ''] = key.split('/').slice(-2);
  const detail = `its encryption key ${encryptionKeyIdOf(value)} is missing`;
  return { effect: 'skip', kind: 'Secret', namespace, name, detail };
}

function openedBy(secretKeys: Backend['secretKeys'], entry: BackupEntry): Buffer | undefined {
  return encryptionKeyIdOf(entry.value) === undefined ? entry.value : secretKeys?.tryOpen(entry);
}

function missingKeys(undecryptable: readonly BackupEntry[]): ApiError {
  const ids = [...new Set(undecryptable.map(({ value }) => encryptionKeyIdOf(value)))].join(', ');
  const secrets = undecryptable.map(({ key }) => key.split('/').slice(-2).join('/'));
  return new ApiError(
    'Conflict',
    `nothing was changed: the backup's Secrets (${someNames(secrets, 1)}) are encrypted with the key ${ids}, which this cluster does not have. ` +
      "Add the key with 'gantry key add <file>', or skip the Secrets with --without-secrets",
  );
}
