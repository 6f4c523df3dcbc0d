/**
 * Creates a VolumeBackup for each backup in a target that the cluster does not know, and has the known ones confirmed
 * again where the target disagrees with them. An interrupted import continues when it is repeated.
 *
 * Invariant: a namespace gets the backups of an earlier namespace of the same name only if the administrator names
 * it, or if it has neither users nor backups of its own.
 */
import { isUnconfirmed, repositoryDirectory } from '../../api/kinds/backups/backup-names.ts';
import { unconfirmedStatus } from '../../api/kinds/backups/unconfirmed-backup.ts';
import { Namespace, RoleBinding, VolumeBackup } from '../../api/kinds/resources.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { compactTimestamp, keyOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { directoryOf, tagOf } from '../../controllers/storage/backups/restic-tasks.ts';
import { ignoringChanges, isApiRejection } from '../../controllers/toolkit/ignoring-changes.ts';
import { messageOf } from '../../lib/errors.ts';
import { untilConfirmed, type Waiting } from './backup-waits.ts';
import {
  type StoredBackup,
  type StoredNamespace,
  TargetReader,
  type TargetSelection,
} from './target-contents.ts';

export interface ImportResult {
  /** The new VolumeBackups that the target has confirmed. */
  imported: VolumeBackup[];
  /** The number of the target's backups that already had a VolumeBackup. */
  known: number;
  /** A message for everything that was selected but not imported. */
  problems: string[];
}

export async function importBackups(
  client: Client,
  selection: TargetSelection,
  waiting: Waiting,
): Promise<ImportResult> {
  const reader = await TargetReader.open(client, selection.targetName, waiting);
  const stored = await reader.namespaces(selection);
  const result: ImportResult = { imported: [], known: 0, problems: [] };
  const allowed: StoredNamespace[] = [];
  for (const one of stored) {
    const namesakes = stored.filter(({ namespace }) => namespace === one.namespace);
    const refusal = await refusalOf(client, one, { selection, namesakes });
    if (refusal === undefined) allowed.push(one);
    else
      result.problems.push(
        `${one.directory} was skipped, because ${refusal}; to import it, use --from ${one.directory}`,
      );
  }
  const { backups, problems } = await reader.backupsOf(allowed);
  result.problems.push(...problems);
  const changed: Awaited<ReturnType<typeof importDirectory>>[] = [];
  for (const { directory, namespace } of allowed) {
    const held = backups.filter((backup) => backup.directory === directory);
    const request = {
      targetName: selection.targetName,
      directory,
      namespace,
      held,
      nowMs: waiting.clock.now(),
    };
    changed.push(await importDirectory(client, request, result));
  }
  for (const { created, rechecked } of changed) {
    for (const backup of rechecked) await untilConfirmed(client, backup, waiting);
    for (const backup of created) {
      const settled = await untilConfirmed(client, backup, waiting);
      if (!settled) continue;
      const { message } = conditionOf(settled.status.conditions, 'Ready') ?? {};
      if (settled.status.phase === 'Completed') result.imported.push(settled);
      else result.problems.push(`volumebackup ${keyOf(settled)} is ${settled.status.phase}: ${message}`);
    }
  }
  return result;
}

/** Returns why the directory may belong to a different owner than today's namespace of that name, if it may. */
async function refusalOf(
  client: Client,
  { directory, namespace: name }: StoredNamespace,
  { selection, namesakes }: { selection: TargetSelection; namesakes: readonly StoredNamespace[] },
): Promise<string | undefined> {
  if (selection.directory !== undefined) return undefined;
  const namespace = await client.get(Namespace, { name }).catch(undefinedIfNotFound);
  const own = namespace && repositoryDirectory(namespace.metadata);
  const { items } = await client.list(VolumeBackup, { namespace: name });
  if (directory === own || items.some(({ spec }) => spec.source?.directory === directory)) return undefined;
  if (namesakes.filter((one) => one.directory !== own).length > 1)
    return `several earlier namespaces had the name "${name}"`;
  if (selection.namespace !== undefined || !namespace) return undefined;
  const isInUse = items.length > 0 || (await client.list(RoleBinding, { namespace: name })).items.length > 0;
  return isInUse
    ? `the present namespace "${name}" is another one, whose users could read the data`
    : undefined;
}

interface DirectoryImport {
  targetName: string;
  directory: string;
  namespace: string;
  /** The backups in the directory. */
  held: readonly StoredBackup[];
  nowMs: number;
}

async function importDirectory(
  client: Client,
  { targetName, directory, namespace: name, held, nowMs }: DirectoryImport,
  result: ImportResult,
): Promise<{ created: VolumeBackup[]; rechecked: VolumeBackup[] }> {
  const [created, rechecked]: [VolumeBackup[], VolumeBackup[]] = [[], []];
  const existing = await client.get(Namespace, { name }).catch(undefinedIfNotFound);
  if (!existing && held.length === 0) return { created, rechecked };
  const namespace = existing ?? (await client.create(Namespace, { metadata: { name } }));
  const present = (await client.list(VolumeBackup, { namespace: name })).items.filter(
    (backup) => backup.spec.targetName === targetName && directoryOf(backup, namespace) === directory,
  );
  const heldTags = new Set(held.map(({ tag }) => tag));
  for (const backup of present.filter(({ metadata }) => !metadata.deletionTimestamp)) {
    const disagrees = backup.status.phase === (heldTags.has(tagOf(backup)) ? 'Missing' : 'Completed');
    const status = unconfirmedStatus(backup.status, nowMs);
    if (disagrees) await ignoringChanges(() => client.updateStatus(VolumeBackup, { ...backup, status }));
    if (disagrees || isUnconfirmed(backup)) rechecked.push(backup);
  }
  const knownTags = new Set(present.map(tagOf));
  for (const stored of held) {
    if (knownTags.has(stored.tag)) result.known++;
    else
      try {
        created.push(await createImported(client, stored, targetName));
      } catch (error) {
        if (!isApiRejection(error)) throw error;
        const which = `the backup of ${directory}/${stored.claimName} from ${stored.startTime}`;
        result.problems.push(`${which} was refused: ${messageOf(error)}`);
      }
    knownTags.add(stored.tag);
  }
  return { created, rechecked };
}

/** Creates the VolumeBackup under its original name, or under a derived name if that is unknown or taken. */
async function createImported(
  client: Client,
  stored: StoredBackup,
  targetName: string,
): Promise<VolumeBackup> {
  const { namespace, claimName, name: original, ...source } = stored;
  const prefix = claimName.slice(0, 200).replace(/[.-]+$/, '');
  const derived = `${prefix}-${compactTimestamp(Date.parse(source.startTime)).toLowerCase()}-${source.tag.slice(0, 8)}`;
  for (const name of original === undefined ? [derived] : [original, derived])
    try {
      return await client.create(VolumeBackup, {
        metadata: { namespace, name },
        spec: { claimName, targetName, source },
      });
    } catch (error) {
      if (!hasReason(error, 'AlreadyExists')) throw error;
    }
  throw new ApiError('Invalid', `another VolumeBackup is named ${derived}`);
}
