/**
 * Builds the data tasks that run the restic scripts. Pure functions.
 *
 * Invariant: the path of a repository contains the UID of its namespace, and a snapshot is found by the UID of its
 * VolumeBackup. No user can choose either, so nothing that a tenant writes leads to another tenant's data.
 */
import { shortHash } from '../../api/kinds/alerts/receiver.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import type { BackupTarget, Namespace, Task, VolumeBackup } from '../../api/kinds/resources.ts';
import { dataTaskLabel } from '../../api/kinds/storage/volume-names.ts';
import type { Draft } from '../../client/client.ts';
import { type DataTask, dataTask } from '../volumes/data-task.ts';
import { backupScript, checkScript, deleteScript, paths, restoreScript } from './restic-scripts.ts';

export const purposes = { check: 'backup-target', backup: 'backup', deletion: 'backup-deletion' } as const;

/** Where a data task runs, and the target and namespace that it works on. */
export interface TaskPlace {
  target: BackupTarget;
  namespace: Namespace;
  node: string;
}

/** What a task's Secret opens: the target's marker, and the repositories of at most one namespace. */
export interface SecretScope {
  target: BackupTarget;
  namespace?: Namespace;
}

type Work = Pick<DataTask, 'script' | 'env' | 'mounts'>;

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

export function taskSecretName({ target, namespace }: SecretScope): string {
  const suffix = namespace ? `-${namespace.metadata.uid}` : '';
  return `backup-keys-${target.metadata.uid}${suffix}`;
}

/** Returns the directory of the namespace's repositories in a target. */
export function directoryOf({ metadata }: Namespace): string {
  return `${metadata.name}.${metadata.uid}`;
}

export function purposeOf({ metadata }: Task): string | undefined {
  return metadata.namespace === systemNamespace ? metadata.labels?.[dataTaskLabel] : undefined;
}

/** Returns an input of a data task's script, or undefined for any other task. */
export function inputOf(task: Task, name: 'CLAIM' | 'TAGS' | 'TARGET_NAME'): string | undefined {
  if (purposeOf(task) === undefined) return undefined;
  return task.spec.containers[0]?.env?.find((variable) => variable.name === name)?.value;
}

/** Reports whether the task creates, deletes or restores the backup. */
export function worksOn(task: Task, { metadata }: VolumeBackup): boolean {
  return (
    inputOf(task, 'TAGS')
      ?.split(' ')
      .includes(metadata.uid ?? '') ?? false
  );
}

export function checkTask(target: BackupTarget, node: string): Draft<Task> {
  const { name } = target.metadata;
  const { env, mounts } = targetAccess({ target }, node);
  const work = { script: checkScript, env: { ...env, TARGET_NAME: name }, mounts };
  return dataTask({ ...work, name: checkTaskName(name), purpose: purposes.check, node });
}

export function backupTask(backup: VolumeBackup, volume: string, place: TaskPlace): Draft<Task> {
  const { env, mounts } = repositoryAccess([backup], place);
  return dataTask({
    name: writerName(claimKeyOf(backup)),
    purpose: purposes.backup,
    node: place.node,
    script: backupScript,
    env: { ...env, VERIFY_PERCENT: String(backup.spec.verifyPercent) },
    mounts: {
      ...mounts,
      [paths.volume]: { persistentVolume: { name: volume, readOnly: true, pointInTime: true } },
    },
  });
}

/** `backups` have the same claim and the same target. */
export function deletionTask(backups: readonly VolumeBackup[], place: TaskPlace): Draft<Task> {
  const work = { ...repositoryAccess(backups, place), script: deleteScript };
  const name = writerName(claimKeyOf(backups[0]!));
  return dataTask({ ...work, name, purpose: purposes.deletion, node: place.node });
}

export function restoreWork(backup: VolumeBackup, volume: string, place: TaskPlace): Work {
  const { env, mounts } = repositoryAccess([backup], place);
  const destination = { persistentVolume: { name: volume } };
  return { script: restoreScript, env, mounts: { ...mounts, [paths.volume]: destination } };
}

type Access = Required<Omit<Work, 'script'>>;

function repositoryAccess(backups: readonly VolumeBackup[], place: TaskPlace): Access {
  const { env, mounts } = targetAccess(place, place.node);
  const first = backups[0]!;
  const repository = {
    CLAIM: claimKeyOf(first),
    RESTIC_REPOSITORY: `${env['TARGET']}/${directoryOf(place.namespace)}/${first.spec.claimName}`,
    TAGS: backups.map(({ metadata }) => metadata.uid).join(' '),
  };
  return { env: { ...env, ...repository }, mounts };
}

function targetAccess(scope: SecretScope, node: string): Access {
  const {
    spec: { directory, s3 },
    status,
  } = scope.target;
  return {
    env: {
      NODE: node,
      TARGET: s3 ? `s3:${s3.url.replace(/\/+$/, '')}` : paths.target,
      TARGET_ID: status.repositoryId ?? '',
      ...(s3?.region ? { AWS_DEFAULT_REGION: s3.region } : {}),
    },
    mounts: {
      [paths.secret]: { secret: { secretName: taskSecretName(scope) } },
      [paths.scratch]: { emptyDir: {} },
      ...(directory ? { [paths.target]: { hostPath: { path: directory.path, type: 'Directory' } } } : {}),
    },
  };
}
