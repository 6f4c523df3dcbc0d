/** One step of a backup controller. Each controller's decide.ts returns a step, and its reconcile.ts carries it out. */
import type { Task, VolumeBackup } from '../../../api/kinds/resources.ts';
import type { Draft } from '../../../client/client.ts';
import type { BackupStatus } from './backup-status.ts';
import type { HookCall } from './hooks.ts';
import type { TaskPlace } from './restic-tasks.ts';

export interface BackupChange {
  backup: VolumeBackup;
  status: BackupStatus;
}

/** The hook runs first. If it succeeds, all writes are made in one transaction. */
export interface BackupStep {
  hook?: HookCall;
  /** Whether the backup starts without its hooks, because no running task mounts the claim. */
  skipsHooks?: boolean;
  changes?: readonly BackupChange[];
  /** The deleted backups whose finalizer is removed. */
  release?: readonly VolumeBackup[];
  create?: { task: Draft<Task>; place: TaskPlace };
  remove?: Task;
  requeueAfterMs?: number;
}
