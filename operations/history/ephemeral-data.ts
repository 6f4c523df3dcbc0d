/**
 * Lists the ephemeral volumes that an undo or a rollback deletes by replacing their tasks. They are not retained,
 * because a volume that outlives its claim would not count against the namespace's quota. Also lists the volumes that
 * it cannot bring back.
 */

import { loweredRunLimitNote } from '../../api/kinds/jobs/run-retention.ts';
import { addedClaimNames } from '../../api/kinds/jobs/scaled-claims.ts';
import {
  ConfigMap,
  HorizontalPodAutoscaler,
  Job,
  PersistentVolumeClaim,
  Secret,
} from '../../api/kinds/resources.ts';
import { parseConfigPins } from '../../api/kinds/tasks/config-pins.ts';
import { claimTemplateOf } from '../../api/kinds/tasks/volume-references.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { valueAt } from '../../api/meta/field-path.ts';
import { type AnyObject, controllerOf } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { uncheckedNote } from '../../client/unchecked-note.ts';
import { sameJson } from '../../lib/json.ts';
import { someNames } from '../../lib/name-list.ts';

export interface Change {
  /** The object as it is, or undefined if it was deleted. */
  now: AnyObject | undefined;
  wanted: AnyObject;
}

function volumeNotes(workload: AnyObject | undefined, tasks: string): string[] {
  const volumes = valueAt(workload ?? {}, 'spec.template.spec.volumes') as { name: string }[] | undefined;
  return (volumes ?? [])
    .filter(claimTemplateOf)
    .map(
      ({ name }) =>
        `the claims of the ephemeral volume "${name}" are deleted with their data when ${tasks} end, as in any update`,
    );
}

/** Returns notes on the ephemeral volumes that the changed workload itself would lose. */
export function ephemeralVolumeNotes({ now, wanted }: Change): string[] {
  const [present = {}, next = {}] = [now?.spec, wanted.spec];
  const endsTasks =
    ['template', 'scale', 'ordinals'].some((field) => !sameJson(present[field], next[field])) ||
    !sameJson(valueAt(present, 'identity.firstIndex'), valueAt(next, 'identity.firstIndex')) ||
    Number(next['replicas']) < Number(present['replicas']) ||
    (next['suspend'] === true && present['suspend'] !== true);
  const expiry = loweredRunLimitNote(now, wanted);
  return [...(endsTasks ? volumeNotes(now, 'the present tasks') : []), ...(expiry ? [expiry] : [])];
}

export async function endingVolumeNotes(client: Client, change: Change): Promise<string[]> {
  return [
    ...ephemeralVolumeNotes(change),
    ...(await dependentVolumeNotes(client, change)),
    ...(await lostClaimNotes(client, change)),
  ];
}

/** Returns a note if the change brings back replicas whose claims have been deleted. */
async function lostClaimNotes(client: Client, { now, wanted }: Change): Promise<string[]> {
  const lost = new Set(addedClaimNames(wanted, now));
  if (lost.size === 0) return [];
  const { namespace } = wanted.metadata;
  const claims = await client.list(PersistentVolumeClaim, { namespace }).catch(undefinedIf('Forbidden'));
  if (!claims) return [uncheckedNote(PersistentVolumeClaim, 'whether the replicas still have their data')];
  // With whenDeleted: Delete, the deleted job owns the claims, and the garbage collector may not have reached them yet.
  for (const { metadata } of claims.items)
    if (
      !metadata.deletionTimestamp &&
      (now || !metadata.ownerReferences?.some(({ kind }) => kind === Job.kind))
    )
      lost.delete(metadata.name);
  if (lost.size === 0) return [];
  return [
    `warning: replicas start with new volumes, because their claims are gone or being deleted (${someNames([...lost])}); only a backup or a retained volume has the earlier data`,
  ];
}

/** Returns notes on the ephemeral volumes of the jobs that a changed ConfigMap, Secret or autoscaler affects. */
async function dependentVolumeNotes(client: Client, change: Change): Promise<string[]> {
  const isAffected = dependentsOf(change);
  if (!isAffected) return [];
  const { namespace } = change.wanted.metadata;
  const jobs = await client.list(Job, { namespace }).catch(undefinedIf('Forbidden'));
  if (!jobs) return [uncheckedNote(Job, 'whether jobs lose the data of their ephemeral volumes')];
  return jobs.items
    .filter(isAffected)
    .flatMap((job) => volumeNotes(job as AnyObject, `the present tasks of job/${job.metadata.name}`));
}

function dependentsOf({ now, wanted }: Change): ((job: Job) => boolean) | undefined {
  const differs = (field: string): boolean => !sameJson(now?.[field], wanted[field]);
  if (wanted.kind === HorizontalPodAutoscaler.kind && differs('spec')) {
    const target = valueAt(wanted, 'spec.scaleTargetRef') as { kind: string; name: string };
    return (job) => {
      const { kind, name } = controllerOf(job) ?? { kind: Job.kind, name: job.metadata.name };
      return kind === target.kind && name === target.name;
    };
  }
  const isSetting = wanted.kind === ConfigMap.kind || wanted.kind === Secret.kind;
  if (!isSetting || !(differs('data') || differs('binaryData'))) return undefined;
  const pin = `${wanted.kind.toLowerCase()}/${wanted.metadata.name}`;
  return ({ spec }) => parseConfigPins(spec.template.metadata).has(pin);
}
