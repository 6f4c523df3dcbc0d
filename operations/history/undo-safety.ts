/**
 * Compares an undo with the data that exists now, before anything is written. An undo has no confirmation step, so it
 * cannot count as consent to delete data.
 *
 * Invariant: no undo leads to the deletion of a persistent claim, a snapshot, a workflow's artifacts, a backup or a
 * backup's password. Ephemeral volumes end with their tasks (ephemeral-data.ts). A check for which the user lacks
 * permission either fails the undo or is named in a note.
 */

import { hasWorkingPassword, scheduleLabel, targetSecretKeys } from '../../api/kinds/backups/backup-names.ts';
import { backupsAtRisk } from '../../api/kinds/backups/retention-changes.ts';
import { splitAnnotations } from '../../api/kinds/health/reported-annotations.ts';
import { artifactOwnerUids, loweredRunLimit } from '../../api/kinds/jobs/run-retention.ts';
import {
  autoscalerTargetOf,
  claimsScaledAway,
  deletesClaimsWhenScaled,
  retainWhenScaledAnnotation,
} from '../../api/kinds/jobs/scaled-claims.ts';
import { type KindNames, names, systemNamespace } from '../../api/kinds/names.ts';
import {
  BackupTarget,
  ConfigMap,
  Job,
  Namespace,
  NodeMaintenance,
  PersistentVolume,
  PersistentVolumeClaim,
  type Resource,
  Secret,
  StatefulSet,
  VolumeBackup,
  VolumeBackupSchedule,
  VolumeMove,
  VolumeRestore,
  VolumeSnapshot,
  VolumeSnapshotContent,
  Workflow,
} from '../../api/kinds/resources.ts';
import { sharedStorage } from '../../api/kinds/storage/shared-storage.ts';
import { unconfirmedAnnotation } from '../../api/kinds/storage/volume-names.ts';
import { ApiError, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { valueAt } from '../../api/meta/field-path.ts';
import type { AnyObject, KubeObject, ObjectMeta } from '../../api/meta/object-meta.ts';
import type { Client, Patch } from '../../client/client.ts';
import { sameJson } from '../../lib/json.ts';
import type { Located } from '../objects/object-source.ts';
import { shownName } from '../objects/resource-names.ts';
import { uncheckedNote } from '../objects/unchecked-note.ts';
import { dependentVolumeNotes, ephemeralVolumeNotes } from './ephemeral-data.ts';

export interface Rewind extends Located {
  /** The object as it is, or undefined if it was deleted. */
  now: AnyObject | undefined;
  wanted: AnyObject;
}

/** A patch to another object that protects its data from the undo, and so must be applied first. */
export interface Protection {
  resource: Resource<KubeObject>;
  object: KubeObject;
  patch: Patch;
}

export interface Consequences {
  protections: Protection[];
  /** The undo's side effects, and the data that it keeps, as sentences for the user. */
  notes: string[];
}

const isOf = ({ resource }: Located, { kind, group }: Pick<KindNames, 'kind' | 'group'>): boolean =>
  resource.kind === kind && resource.group === group;

/** Throws ApiError Conflict if the undo would lose data, or would not bring back what was deleted. */
export async function planConsequences(client: Client, rewind: Rewind): Promise<Consequences> {
  const refusal = recreationRefusal(rewind) ?? storageRefusal(rewind);
  if (refusal !== undefined) throw new ApiError('Conflict', refusal);
  const unchecked: string[] = [];
  const need = (await whyDataNeeds(client, rewind, unchecked)) ?? (await whyArtifactsNeed(client, rewind));
  if (need !== undefined) throw new ApiError('Conflict', `cannot revert ${nameOf(rewind)}, because ${need}`);
  const parts = [
    await scaledClaims(client, rewind),
    await operatorClaims(client, rewind),
    await expiringBackups(client, rewind),
  ];
  return {
    protections: parts.flatMap(({ protections }) => protections),
    notes: [
      ...unchecked,
      ...parts.flatMap(({ notes }) => notes),
      ...ephemeralVolumeNotes(rewind),
      ...(await dependentVolumeNotes(client, rewind)),
      ...recreationNotes(rewind),
    ],
  };
}

/** Returns the labels and annotations that an undo writes. Those that describe stored data or health keep their live values. */
export function undoneMetadata(rewind: Rewind): Pick<ObjectMeta, 'labels' | 'annotations'> {
  const { now, wanted } = rewind;
  const { labels } = wanted.metadata;
  const annotations = {
    ...splitAnnotations(wanted.metadata.annotations).desired,
    ...splitAnnotations(now?.metadata.annotations).reported,
  };
  if (!now)
    return isOf(rewind, PersistentVolume)
      ? { labels, annotations: { ...annotations, [unconfirmedAnnotation]: 'true' } }
      : { labels, annotations };
  // Keep a backup's live labels. If it was detached from its schedule, restoring that label could make it expire.
  if (isOf(rewind, VolumeBackup)) return { labels: now.metadata.labels, annotations };
  const isStorage = isOf(rewind, PersistentVolume) || isOf(rewind, PersistentVolumeClaim);
  return { labels, annotations: isStorage ? now.metadata.annotations : annotations };
}

const nameOf = ({ resource, key }: Located): string => shownName(resource, key.name);

function recreationRefusal(rewind: Rewind): string | undefined {
  if (rewind.now) return undefined;
  const { wanted, key } = rewind;
  const cannot = `undo cannot bring back ${nameOf(rewind)}, because creating it again would`;
  if (isOf(rewind, VolumeBackup))
    return `${cannot} take a new backup; if its target still has the data, run 'gantry volume backup-target --import -n ${key.namespace}'`;
  const takesSnapshot =
    (isOf(rewind, VolumeSnapshot) && valueAt(wanted, 'spec.source.persistentVolumeClaimName')) ||
    (isOf(rewind, VolumeSnapshotContent) && valueAt(wanted, 'spec.source.volumeHandle'));
  if (takesSnapshot) return `${cannot} take a new snapshot of the present data`;
  if (isOf(rewind, VolumeRestore))
    return `${cannot} replace the present data of its claim; if you want that, run 'gantry volume restore'`;
  if (isOf(rewind, VolumeMove))
    return `${cannot} start a new move; if you want that, run 'gantry volume move'`;
  return undefined;
}

function storageRefusal(rewind: Rewind): string | undefined {
  const { now, wanted } = rewind;
  const name = nameOf(rewind);
  const becomesDelete = (field: string): boolean =>
    wanted.spec?.[field] === 'Delete' && now?.spec?.[field] !== 'Delete';
  if (isOf(rewind, PersistentVolume) && becomesDelete('persistentVolumeReclaimPolicy'))
    return `undo would set the reclaim policy of ${name} to Delete, so its data would be deleted once no claim is bound to it; if you want that, set spec.persistentVolumeReclaimPolicy yourself`;
  if (isOf(rewind, VolumeSnapshotContent) && becomesDelete('deletionPolicy'))
    return `undo would set the deletion policy of ${name} to Delete, so its data would be deleted with its snapshot; if you want that, set spec.deletionPolicy yourself`;
  const isRebound = now && !sameJson(now.spec?.['claimRef'], wanted.spec?.['claimRef']);
  if (
    isOf(rewind, PersistentVolume) &&
    isRebound &&
    wanted.spec?.['persistentVolumeReclaimPolicy'] === 'Delete'
  )
    return `undo would take ${name} from its claim, and its reclaim policy would then delete its data`;
  return undefined;
}

/**
 * Returns why reverting a ConfigMap or Secret would make stored data unreadable, or undefined if it would not.
 * Appends a note to `unchecked` if the user lacks the permission to find out.
 */
export async function whyDataNeeds(
  client: Client,
  rewind: Rewind,
  unchecked: string[],
): Promise<string | undefined> {
  const { now, wanted, key } = rewind;
  if (!now || key.namespace !== systemNamespace) return undefined;
  if (isOf(rewind, ConfigMap) && key.name === sharedStorage.name)
    return "it lists the present monitors of shared storage; use 'gantry storage' to change it";
  const field = `data.${targetSecretKeys.password}`;
  const password = valueAt(now, field);
  if (!isOf(rewind, Secret) || !password || password === valueAt(wanted, field)) return undefined;
  const targets = await client.list(BackupTarget).catch(undefinedIf('Forbidden'));
  if (!targets) unchecked.push(uncheckedNote(BackupTarget, 'whether backups need the replaced password'));
  const target = targets?.items.find((one) => one.spec.secretName === key.name && hasWorkingPassword(one));
  return target && `its present password opens the backups in backuptarget/${target.metadata.name}`;
}

async function whyArtifactsNeed(client: Client, rewind: Rewind): Promise<string | undefined> {
  const { now, wanted, key } = rewind;
  const field = loweredRunLimit(now, wanted);
  if (!now || !field || !(isOf(rewind, Workflow) || isOf(rewind, names.CronWorkflow))) return undefined;
  const { items } = await client.list(Workflow, { namespace: key.namespace });
  const run = items.find((one) => artifactOwnerUids(one).includes(now.metadata.uid));
  return (
    run &&
    `its earlier spec.${field} could delete workflow/${run.metadata.name} with its artifacts; if you want that, set the field yourself`
  );
}

const none: Consequences = { protections: [], notes: [] };

function metadataPatches(
  resource: Resource<KubeObject>,
  objects: readonly KubeObject[],
  metadata: object,
): Protection[] {
  return objects.map((object) => ({ resource, object, patch: { type: 'merge', body: { metadata } } }));
}

async function scaledClaims(
  client: Client,
  { now, wanted, key: { namespace } }: Rewind,
): Promise<Consequences> {
  if (sameJson(now?.spec, wanted.spec)) return none;
  const target = autoscalerTargetOf(wanted);
  const resource = (target?.kind.kind === Job.kind ? Job : StatefulSet) as Resource<AnyObject>;
  const workload = target
    ? await client.get(resource, { namespace, name: target.name }).catch(undefinedIfNotFound)
    : now && wanted;
  if (!workload || !deletesClaimsWhenScaled(workload)) return none;
  const { items } = await client.list(PersistentVolumeClaim, { namespace });
  return retaining(claimsScaledAway(workload, items, target?.minReplicas));
}

/** Protects the claims of a custom resource's StatefulSets, because its operator may scale them down after the undo. */
async function operatorClaims(client: Client, rewind: Rewind): Promise<Consequences> {
  const {
    now,
    wanted,
    key: { namespace },
  } = rewind;
  const isBuiltIn = Object.values(names).some((kind) => isOf(rewind, kind));
  if (isBuiltIn || !now || !namespace || sameJson(now.spec, wanted.spec)) return none;
  const sets = await client
    .list(StatefulSet as Resource<KubeObject> as Resource<AnyObject>, { namespace })
    .catch(undefinedIf('Forbidden'));
  if (!sets)
    return { ...none, notes: [uncheckedNote(StatefulSet, 'whether its operator will delete claims')] };
  const workloads = sets.items.filter(
    (one) =>
      deletesClaimsWhenScaled(one) &&
      one.metadata.ownerReferences?.some(({ uid }) => uid === now.metadata.uid),
  );
  if (workloads.length === 0) return none;
  const claims = await client.list(PersistentVolumeClaim, { namespace });
  return retaining(workloads.flatMap((workload) => claimsScaledAway(workload, claims.items, 0)));
}

function retaining(claims: readonly KubeObject[]): Consequences {
  return {
    protections: metadataPatches(PersistentVolumeClaim, claims, {
      annotations: { [retainWhenScaledAnnotation]: 'true' },
    }),
    notes: claims.map(
      ({ metadata }) =>
        `persistentvolumeclaim/${metadata.name} is kept with its data despite whenScaled: Delete; it gets the annotation ${retainWhenScaledAnnotation}`,
    ),
  };
}

async function expiringBackups(client: Client, rewind: Rewind): Promise<Consequences> {
  if (!isOf(rewind, VolumeBackupSchedule)) return none;
  const [present, next] = [rewind.now, rewind.wanted] as [
    VolumeBackupSchedule | undefined,
    VolumeBackupSchedule,
  ];
  const { items } = await client.list(VolumeBackup, { namespace: rewind.key.namespace });
  const backups = backupsAtRisk({ present, next }, items);
  return {
    protections: metadataPatches(VolumeBackup, backups, { labels: { [scheduleLabel]: null } }),
    notes: backups.map(
      ({ metadata }) =>
        `volumebackup/${metadata.name} is kept until you delete it, because the earlier retention could expire it`,
    ),
  };
}

function recreationNotes(rewind: Rewind): string[] {
  const { now, wanted, key } = rewind;
  if (now) return [];
  if (isOf(rewind, Namespace))
    return [
      `the namespace is empty; to get its objects and volumes back, run 'gantry restore FILE --namespace ${key.name}'`,
    ];
  if (isOf(rewind, NodeMaintenance))
    return ['the maintenance starts from the beginning, and updates its nodes again'];
  const volume = isOf(rewind, PersistentVolumeClaim) && wanted.spec?.['volumeName'];
  return volume
    ? [
        `the claim has no data yet; it waits for volume ${volume}, which exists only if it was retained. To restore a backup, run 'gantry volume restore -n ${key.namespace} ${key.name}'`,
      ]
    : [];
}
