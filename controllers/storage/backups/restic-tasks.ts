/**
 * Builds the data tasks that run the restic scripts. Pure functions.
 *
 * Invariant: the path of a repository contains the UID of its namespace, and a snapshot is found by the UID of its
 * VolumeBackup. No user can choose either, so nothing that a tenant writes leads to another tenant's data.
 * The exception is `spec.source`, which only an administrator can set (api/server/admission/backup-permissions.ts).
 */
import { shortHash } from '../../../api/kinds/alerts/receiver.ts';
import { repositoryDirectory } from '../../../api/kinds/backups/backup-names.ts';
import { systemNamespace } from '../../../api/kinds/names.ts';
import type { BackupTarget, Namespace, Task, VolumeBackup } from '../../../api/kinds/resources.ts';
import { dataTaskLabel } from '../../../api/kinds/storage/volume-names.ts';
import type { Draft } from '../../../client/client.ts';
import { type DataTask, dataTask, scratchVolume } from '../volumes/data-task.ts';
import {
  backupScript,
  checkScript,
  confirmScript,
  deleteScript,
  listRepositoriesScript,
  listSnapshotsScript,
  paths,
  restoreScript,
} from './restic-scripts.ts';
import { descriptionTag } from './snapshot-tags.ts';

export const purposes = {
  check: 'backup-target',
  backup: 'backup',
  deletion: 'backup-deletion',
  confirmation: 'backup-confirmation',
  listing: 'backup-listing',
} as const;

/** Where a data task runs, and the target and the namespace's directory that it works on. */
export interface TaskPlace {
  target: BackupTarget;
  directory: string;
  node: string;
}

/** What a task's Secret opens: the target's marker, and the repositories of at most one namespace. */
export interface SecretScope {
  target: BackupTarget;
  directory?: string;
}

type Work = Pick<DataTask, 'script' | 'env' | 'mounts' | 'hostNetwork'>;

/** Returns the key of the backup's claim, `namespace/name`. */
export function claimKeyOf({ metadata, spec }: VolumeBackup): string {
  return `${metadata.namespace}/${spec.claimName}`;
}

/** All tasks that write to a claim's repository have this name, so at most one of them exists. */
export function writerName(claimKey: string): string {
  return `backup-${shortHash(claimKey)}`;
}

export function checkTaskName(targetName: string): string {
  return `backup-target-${shortHash(targetName)}`;
}

export function taskSecretName({ target, directory }: SecretScope): string {
  const suffix = directory === undefined ? '' : `-${directory.split('.').at(-1)}`;
  return `backup-keys-${target.metadata.uid}${suffix}`;
}

/** Returns the directory that has the backup's repository. `namespace` is that of the backup. */
export function directoryOf({ spec }: VolumeBackup, { metadata }: Namespace): string {
  return spec.source?.directory ?? repositoryDirectory(metadata);
}

/** Returns the tag by which restic finds the backup's snapshot. */
export function tagOf({ metadata, spec }: VolumeBackup): string {
  return spec.source?.tag ?? metadata.uid ?? '';
}

export function purposeOf({ metadata }: Task): string | undefined {
  return metadata.namespace === systemNamespace ? metadata.labels?.[dataTaskLabel] : undefined;
}

/** Returns an input of a data task's script, or undefined for any other task. */
export function inputOf(task: Task, name: 'CLAIM' | 'TAGS' | 'TARGET_NAME'): string | undefined {
  if (purposeOf(task) === undefined) return undefined;
  return task.spec.containers[0]?.env?.find((variable) => variable.name === name)?.value;
}

/** Reports whether the task creates, deletes, confirms or restores the backup. */
export function worksOn(task: Task, backup: VolumeBackup): boolean {
  const tags = inputOf(task, 'TAGS')?.split(' ') ?? [];
  return inputOf(task, 'CLAIM') === claimKeyOf(backup) && tags.includes(tagOf(backup));
}

export function checkTask(target: BackupTarget, node: string): Draft<Task> {
  const { name } = target.metadata;
  const access = targetAccess({ target }, node);
  const work = { ...access, script: checkScript, env: { ...access.env, TARGET_NAME: name } };
  return dataTask({ ...work, name: checkTaskName(name), purpose: purposes.check, node });
}

/** The most tags in EXPECTED_TAGS. Keeps that environment variable below the kernel's limit of 128 kB. */
const maxExpected = 2000;

/** `backup` must have the status of a started backup. The task also reports which `expected` backups are missing. */
export function backupTask(
  backup: VolumeBackup,
  { volume, expected }: { volume: string; expected: readonly VolumeBackup[] },
  place: TaskPlace,
): Draft<Task> {
  const access = repositoryAccess([backup], place);
  return dataTask({
    ...access,
    name: writerName(claimKeyOf(backup)),
    purpose: purposes.backup,
    node: place.node,
    script: backupScript,
    env: {
      ...access.env,
      VERIFY_PERCENT: String(backup.spec.verifyPercent),
      DESCRIPTION_TAG: descriptionTag(backup),
      EXPECTED_TAGS: tagsOf(expected.slice(-maxExpected)),
    },
    mounts: {
      ...access.mounts,
      ...privateScratch(backup),
      [paths.volume]: { persistentVolume: { name: volume, readOnly: true, pointInTime: true } },
    },
  });
}

/** All `backups` must have the same claim and the same target. */
export function deletionTask(backups: readonly VolumeBackup[], place: TaskPlace): Draft<Task> {
  const work = { ...repositoryAccess(backups, place), script: deleteScript };
  const name = writerName(claimKeyOf(backups[0]!));
  return dataTask({ ...work, name, purpose: purposes.deletion, node: place.node });
}

/** All `backups` must be in the same repository. */
export function confirmationTask(
  name: string,
  backups: readonly VolumeBackup[],
  place: TaskPlace,
): Draft<Task> {
  const access = repositoryAccess(backups, place);
  const unmeasured = backups.filter(({ status }) => status.sizeBytes === undefined);
  const work = {
    ...access,
    script: confirmScript,
    env: { ...access.env, UNMEASURED_TAGS: tagsOf(unmeasured) },
  };
  return dataTask({ ...work, name, purpose: purposes.confirmation, node: place.node });
}

/** Lists the target's repositories. If `scope` has a directory, lists the snapshots of its `claims` instead. */
export function listingTask(
  scope: SecretScope & { claims?: readonly string[] },
  { name, node }: Pick<DataTask, 'name' | 'node'>,
): Draft<Task> {
  const { directory, claims = [] } = scope;
  const access = targetAccess(scope, node);
  const script = directory === undefined ? listRepositoriesScript : listSnapshotsScript;
  const env = { ...access.env, DIRECTORY: directory ?? '', CLAIMS: claims.join(' ') };
  return dataTask({ ...access, script, env, name, purpose: purposes.listing, node });
}

export function restoreWork(backup: VolumeBackup, volume: string, place: TaskPlace): Work {
  const access = repositoryAccess([backup], place);
  const mounts = {
    ...access.mounts,
    ...privateScratch(backup),
    [paths.volume]: { persistentVolume: { name: volume } },
  };
  return { ...access, script: restoreScript, mounts };
}

/** The scripts' temporary files can hold file names. restic's cache is encrypted and large, so it stays on the disk. */
function privateScratch({ status }: VolumeBackup): Work['mounts'] {
  return status.claim?.encrypted
    ? { [paths.scratch]: scratchVolume(true), [`${paths.scratch}/cache`]: scratchVolume(false) }
    : {};
}

type Access = Required<Omit<Work, 'script'>>;

function tagsOf(backups: readonly VolumeBackup[]): string {
  return backups.map(tagOf).join(' ');
}

function repositoryAccess(backups: readonly VolumeBackup[], place: TaskPlace): Access {
  const access = targetAccess(place, place.node);
  const first = backups[0]!;
  const repository = {
    CLAIM: claimKeyOf(first),
    RESTIC_REPOSITORY: `${access.env['TARGET']}/${place.directory}/${first.spec.claimName}`,
    TAGS: tagsOf(backups),
  };
  return { ...access, env: { ...access.env, ...repository } };
}

function targetAccess(scope: SecretScope, node: string): Access {
  const {
    spec: { directory, s3 },
    status,
  } = scope.target;
  return {
    // An instance role needs the cloud's metadata service, whose responses usually cannot reach a task's own network.
    hostNetwork: s3?.instanceRole ?? false,
    env: {
      NODE: node,
      TARGET: s3 ? `s3:${s3.url.replace(/(?<!\/)\/+$/, '')}` : paths.target,
      TARGET_ID: status.repositoryId ?? '',
      ...(s3?.instanceRole ? { INSTANCE_ROLE: 'true' } : {}),
      ...(s3?.region ? { AWS_DEFAULT_REGION: s3.region } : {}),
    },
    mounts: {
      [paths.secret]: { secret: { secretName: taskSecretName(scope) } },
      [paths.scratch]: { emptyDir: {} },
      ...(directory ? { [paths.target]: { hostPath: { path: directory.path, type: 'Directory' } } } : {}),
    },
  };
}
