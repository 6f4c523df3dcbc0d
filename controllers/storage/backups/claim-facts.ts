/** What the backup controller knows about one claim, and whether that claim can be backed up. Pure functions. */

import { repositoryDirectory } from '../../../api/kinds/backups/backup-names.ts';
import type {
  BackupTarget,
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  ResourceQuota,
  Task,
  VolumeBackup,
} from '../../../api/kinds/resources.ts';
import { holderOf } from '../../../api/kinds/storage/claim-hold.ts';
import { reachOf, unmetCondition } from '../../../api/kinds/storage/volume-access.ts';
import { nodeOfVolume } from '../../../api/kinds/storage/volume-names.ts';
import { conditionOf, type Explanation } from '../../../api/meta/conditions.ts';
import { dataNodes } from './data-nodes.ts';
import type { TaskPlace } from './restic-tasks.ts';
import { exhaustedQuota } from './stored-size.ts';

export interface ClaimFacts {
  /** The claim's backups, oldest first. */
  backups: readonly VolumeBackup[];
  /** The backups of the namespace's other claims. */
  otherBackups: readonly VolumeBackup[];
  /** The data task that writes to the claim's repository. */
  writer: Task | undefined;
  /** The data tasks that restore from the claim's repository, or confirm the backups in it. */
  readers: readonly Task[];
  /** Undefined only if the claim has no backups. */
  namespace: Namespace | undefined;
  claim: PersistentVolumeClaim | undefined;
  /** The claim's volume. Undefined unless the volume's claimRef has the claim's UID. */
  volume: PersistentVolume | undefined;
  /** The active tasks that mount the claim, ordered by name. */
  users: readonly Task[];
  /** The only node that the claim's access mode now allows to mount the volume. */
  requiredNode: string | undefined;
  /** Empty unless a backup is about to start. */
  quotas: readonly ResourceQuota[];
  targets: readonly BackupTarget[];
  nodes: readonly Node[];
  nowMs: number;
}

export interface BackupSource extends TaskPlace {
  claim: PersistentVolumeClaim;
  volume: PersistentVolume;
}

/** Why a backup cannot start. The backup waits if the cause is temporary (`passes`), and fails otherwise. */
export interface Obstacle extends Explanation {
  passes?: boolean;
}

export function sourceOf({ spec }: VolumeBackup, facts: ClaimFacts): BackupSource | Obstacle {
  const { claim, volume, namespace } = facts;
  const name = `PersistentVolumeClaim ${JSON.stringify(spec.claimName)}`;
  const target = facts.targets.find(({ metadata }) => metadata.name === spec.targetName);
  if (!target) return targetNotFound(spec.targetName);
  const { status = 'Unknown', reason = '', message } = conditionOf(target.status.conditions, 'Ready') ?? {};
  const about = `BackupTarget ${JSON.stringify(spec.targetName)}`;
  if (status === 'False') return { reason, message: `${about} is not ready: ${message}` };
  if (status !== 'True') return { reason: 'Waiting', message: `${about} is being checked`, passes: true };
  if (!claim || !namespace) return { reason: 'ClaimNotFound', message: `${name} not found` };
  const holder = holderOf(claim);
  if (holder !== undefined)
    return { reason: 'Waiting', message: `${name} is held by ${holder}`, passes: true };
  if (claim.status.phase === 'Lost') return { reason: 'ClaimLost', message: `${name} has lost its data` };
  if (!volume) return { reason: 'ClaimNotBound', message: `${name} has no volume with data yet` };
  const exhausted = exhaustedQuota(facts.quotas, [...facts.backups, ...facts.otherBackups]);
  if (exhausted) return exhausted;
  const node = nodeThatReads(volume, facts);
  if (node !== undefined)
    return { claim, volume, directory: repositoryDirectory(namespace.metadata), target, node };
  const home = nodeOfVolume(volume) ?? facts.requiredNode;
  const why =
    home === undefined ? 'no ready node can mount the volume' : `the volume's node ${home} is not ready`;
  return { reason: 'NodeUnreachable', message: why };
}

export function targetNotFound(name: string): Explanation {
  const message = `BackupTarget ${JSON.stringify(name)} not found; an administrator creates it with 'gantry volume backup-target'`;
  return { reason: 'TargetNotFound', message };
}

/** Returns a node that can read the volume for a backup. Prefers a node that has the volume mounted. */
function nodeThatReads(
  volume: PersistentVolume,
  { users, nodes, requiredNode }: ClaimFacts,
): string | undefined {
  const reach = reachOf(volume);
  const able = dataNodes(
    nodes.filter(
      ({ metadata, status }) => !unmetCondition(reach, { ...metadata, volumeTypes: status.volumeTypes }),
    ),
  );
  if (requiredNode !== undefined) return able.find((name) => name === requiredNode);
  return able.find((name) => users.some((task) => task.spec.nodeName === name)) ?? able[0];
}

/** Returns the backups that may have data in the claim's repository in a target. Excludes imported backups. */
export function repositoryBackups(targetName: string, { backups }: ClaimFacts): VolumeBackup[] {
  return backups.filter(
    ({ spec, status }) => !spec.source && spec.targetName === targetName && status.startTime !== undefined,
  );
}
