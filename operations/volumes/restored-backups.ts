/**
 * Compares a restore with what the backup targets hold, and gets the data of a restored namespace's Lost claims back
 * from them. The targets may have pruned backups that the file lists, and may hold newer ones.
 */
import { isRestorable } from '../../api/kinds/backups/backup-names.ts';
import { BackupTarget, PersistentVolumeClaim, VolumeBackup } from '../../api/kinds/resources.ts';
import { dataSourceOf } from '../../api/kinds/storage/data-source.ts';
import type { RestoreReport } from '../../api/meta/restore-report.ts';
import type { Client } from '../../client/client.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Waiting } from './backup-waits.ts';
import { backupAt } from './choose-backup.ts';
import { importBackups } from './import-backups.ts';
import { restoreUnderOwnName } from './restore-backup.ts';
import { untilClaimsAreChecked } from './restored-claims.ts';
import { type StoredBackup, TargetReader } from './target-contents.ts';

export interface TargetSurvey {
  /** The backups of each target that could be read in full, by target name. */
  backups: Map<string, StoredBackup[]>;
  problems: string[];
}

/** Lists what the cluster's targets hold for the namespaces with these names. Changes nothing in the targets. */
export async function surveyTargets(
  client: Client,
  namespaces: ReadonlySet<string>,
  waiting: Waiting,
): Promise<TargetSurvey> {
  const survey: TargetSurvey = { backups: new Map(), problems: [] };
  for (const { metadata } of (await client.list(BackupTarget)).items)
    try {
      const reader = await TargetReader.open(client, metadata.name, waiting);
      const wanted = (await reader.namespaces({})).filter(({ namespace }) => namespaces.has(namespace));
      const { backups, problems } = await reader.backupsOf(wanted);
      if (problems.length === 0) survey.backups.set(metadata.name, backups);
      survey.problems.push(...problems);
    } catch (error) {
      waiting.signal.throwIfAborted();
      survey.problems.push(messageOf(error));
    }
  return survey;
}

export interface ClaimResult {
  claim: string;
  /** `absent` means that the claim has backups, but is neither in the cluster's backup file nor in the cluster. */
  outcome: 'restored' | 'absent' | 'failed';
  message: string;
}

export interface NamespaceVolumesRequest extends Waiting {
  namespace: string;
  /** The directory of the namespace's backups in the targets, as of the time when the backup file was taken. */
  directory: string;
  /** What the restore of the namespace's objects has just done. */
  report: Pick<RestoreReport, 'unboundClaims'>;
  onResult(result: ClaimResult): void;
}

/** Imports the namespace's backups, and restores each Lost claim from its newest one. Can be repeated. */
export async function restoreNamespaceVolumes(
  client: Client,
  request: NamespaceVolumesRequest,
): Promise<void> {
  const { namespace, onResult, onProgress } = request;
  const { lost, unconfirmed } = await untilClaimsAreChecked(client, namespace, request);
  for (const { claim, node } of unconfirmed) {
    const message = `node ${node} has not confirmed its data; if the machine is gone, run 'gantry remove ${node}', and then this command again`;
    onResult({ claim: claim.metadata.name, outcome: 'failed', message });
  }
  const unread = await importFromAllTargets(client, request);
  const restoreOne = async (claim: PersistentVolumeClaim): Promise<ClaimResult> => {
    const { name } = claim.metadata;
    if (unread !== undefined) {
      const message = `backup target "${unread}" cannot be read, and may hold a newer backup; repeat the command, or run 'gantry volume restore -n ${namespace} ${name}'`;
      return { claim: name, outcome: 'failed', message };
    }
    const waiting = { ...request, onProgress: (text: string) => onProgress?.(`${name}: ${text}`) };
    const backup = await backupAt(client, { namespace, name }, undefined, waiting);
    await restoreUnderOwnName(client, backup, { ...waiting, claimName: name, onlyIfLost: true });
    const message = `restored from backup ${backup.metadata.name}, of ${backup.status.startTime}`;
    return { claim: name, outcome: 'restored', message };
  };
  await Promise.all(
    lost.map((claim) =>
      restoreOne(claim).then(onResult, (error: unknown) =>
        onResult({ claim: claim.metadata.name, outcome: 'failed', message: messageOf(error) }),
      ),
    ),
  );
  const [{ items: claims }, { items: all }] = await Promise.all([
    client.list(PersistentVolumeClaim, { namespace }),
    client.list(VolumeBackup, { namespace }),
  ]);
  const backups = all.filter(isRestorable);
  for (const claim of claims.filter((one) => startsEmpty(one, request.report))) {
    const { name, creationTimestamp = '' } = claim.metadata;
    const hasBackup = backups.some(
      ({ spec, status }) =>
        spec.claimName === name && Date.parse(status.startTime ?? '') >= Date.parse(creationTimestamp),
    );
    if (!hasBackup && unread === undefined) continue;
    const source = hasBackup
      ? 'it has later backups'
      : `backup target "${unread}" cannot be read, and may hold later backups`;
    const message = `it had no volume yet when the file was written, but ${source}; to replace its data, run 'gantry volume restore -n ${namespace} ${name}'`;
    onResult({ claim: name, outcome: 'failed', message });
  }
  const absent = new Set(backups.map(({ spec }) => spec.claimName));
  for (const { metadata } of claims) absent.delete(metadata.name);
  for (const claim of absent) {
    const message = `has backups, but is not in the file; to get it back, run 'gantry volume restore -n ${namespace} ${claim}'`;
    onResult({ claim, outcome: 'absent', message });
  }
}

/**
 * Returns whether the claim was restored without a volume. It may have been bound to a new, empty volume
 * since, so the restore's report is checked too.
 */
function startsEmpty(
  claim: PersistentVolumeClaim,
  { unboundClaims = [] }: NamespaceVolumesRequest['report'],
): boolean {
  const isUnbound = claim.spec.volumeName === undefined && !dataSourceOf(claim);
  return isUnbound || unboundClaims.some(({ name }) => name === claim.metadata.name);
}

/** Imports the namespace's backups from every target. Returns the name of a target that had problems, if any. */
async function importFromAllTargets(
  client: Client,
  request: NamespaceVolumesRequest,
): Promise<string | undefined> {
  const { directory, clock, signal, onProgress } = request;
  let unread: string | undefined;
  for (const { metadata } of (await client.list(BackupTarget)).items) {
    const selection = { targetName: metadata.name, directory };
    const { problems } = await importBackups(client, selection, { clock, signal }).catch((error: unknown) => {
      signal.throwIfAborted();
      return { problems: [messageOf(error)] };
    });
    for (const problem of problems) onProgress?.(`warning: ${problem}`);
    if (problems.length > 0) unread = metadata.name;
  }
  return unread;
}
